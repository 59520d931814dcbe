package io.weir.client;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.weir.client.internal.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Replays the steps that client/count_test.go explains and writes. */
class CountTest {
    @Test
    void replaysTheSharedSteps() throws IOException {
        List<String> lines = Files.readAllLines(Path.of("../test/count-steps.jsonl"));
        assertFalse(lines.isEmpty());
        Count count = null;
        for (String line : lines) {
            Json step = Json.parse(line);
            double at = step.number("at");
            LimitStatus given = new LimitStatus(step.object("given"));
            count = step.text("op").equals("new") ? new Count() : count;
            switch (step.text("op")) {
                case "learn" -> count.learn(given, step.number("cost"), step.number("asked"), at);
                case "take" -> count.take(step.number("cost"), at);
                default -> count.renumber(given.algorithm, given.limit, given.window);
            }
            Map<String, Object> status = new HashMap<>();
            count.describe(status, at);
            double[] got = {
                (double) status.get("remaining"),
                (double) status.get("reset"),
                count.retryAfter(1, at),
                count.retryAfter(3, at)
            };
            assertArrayEquals(
                    step.list("want", Double.class).stream().mapToDouble(d -> d).toArray(), got, 1e-4, line);
        }
    }

    @Test
    void aFullTableKeepsItsImportantEntries() {
        Table<Integer> table = new Table<>(importance -> importance);
        table.put("denied", 2);
        IntStream.range(0, 200_000).forEach(i -> table.put("flood" + i, 0));
        assertEquals(2, table.get("denied"));
        assertEquals(
                49_999,
                IntStream.range(0, 200_000)
                        .filter(i -> table.get("flood" + i) != null)
                        .count());
    }
}
