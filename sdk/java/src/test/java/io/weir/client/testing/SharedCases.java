package io.weir.client.testing;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.internal.Json;
import io.weir.client.servlet.WeirFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;

/** Plays sdk/test/cases.json against an application. sdk/test/test_middleware.py explains the cases. */
public record SharedCases(Weir weir, int port) {
    public Stream<DynamicTest> tests() throws IOException {
        Json cases = Json.parse(Files.readString(Path.of("../test/cases.json")));
        return cases.names().stream()
                .map(name -> dynamicTest(name, () -> {
                    String user = newKey();
                    for (Json step : cases.list(name, Json.class)) {
                        play(step, user);
                    }
                }));
    }

    private void play(Json step, String user) throws Exception {
        Map<String, String> sent = new HashMap<>(Map.of("X-User", user));
        step.object("send")
                .names()
                .forEach(name -> sent.put(name, expand(step.object("send").text(name))));
        String target = step.text("get");
        String[] headers = sent.entrySet().stream()
                .map(h -> h.getKey() + ": " + h.getValue())
                .toArray(String[]::new);
        Http response = null;
        double served = 0;
        for (int i = 0; i < Math.max(step.number("times"), 1); i++) {
            response = Http.get(port, expand(target), headers);
            served += response.body().split("served", -1).length - 1;
        }
        assertTrue(
                !step.has("served") || step.list("served", Double.class).contains(served),
                target + " served " + served);
        if (step.has("status")) {
            assertEquals(step.number("status"), response.status(), target);
        }
        if (step.has("verdict") && response.status() != 500) {
            assertEquals(
                    Set.of("ok", "no_policy").contains(step.text("verdict")),
                    response.body().equals("served"),
                    target);
            assertEquals(
                    Set.of("ok", "limited").contains(step.text("verdict")),
                    response.headers().containsKey("RateLimit"),
                    target);
        }
        for (String name : step.object("fields").names()) {
            String got = response.headers().get(name);
            assertTrue(matches(got, step.object("fields"), name), target + " has " + name + ": " + got);
        }
        assertTrue(!step.has("body") || matches(response.body(), step, "body"), response.body());
        if (step.has("left")) {
            eventually((long) step.number("left"), () -> left(user, target));
        }
    }

    private static String expand(String text) {
        return text.replace("<long>", "a".repeat(3000)).replace("<deep>", "/a".repeat(1500));
    }

    /** A wanted value of null means that there is none. */
    private static boolean matches(String got, Json wanted, String name) {
        String pattern =
                Pattern.quote(wanted.text(name)).replace("<n>", "\\E\\d+\\Q").replace("<any>", "\\E.*\\Q");
        return got == null ? !wanted.has(name) : wanted.has(name) && got.matches("(?s)" + pattern);
    }

    private long left(String user, String target) {
        String path = target.split("\\?")[0];
        Check check = switch (path) {
            case "/code/twice" -> Check.limit(user, "100/h").name("twice");
            case "/code/login" -> Check.limit(user, "3/h").name("passwords");
            default -> Check.of(Map.of("user", user, "path", path));
        };
        return weir.peek(check).remaining();
    }

    /** Serves the route /code/calls. */
    public static void callTwentyTimes(WeirFilter filter, HttpServletRequest request, HttpServletResponse response)
            throws IOException {
        for (int i = 0; i < 20; i++) {
            boolean passes = filter.admit(request, response);
            if (passes) {
                response.getOutputStream().print("served");
                filter.finish(request, false);
            }
        }
    }
}
