package io.weir.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.Weir.NoAnswer;
import io.weir.client.internal.Json;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Collectors;

/** The adapter for the conformance suite. docs/internals/clients.md describes what it reads and writes. */
final class Adapter {
    private static final Duration FOREVER = Duration.ofDays(1);

    private final Map<String, Weir> clients = new ConcurrentHashMap<>();
    private final Map<Double, Thread> calls = new ConcurrentHashMap<>();
    private final Map<Double, Permit> held = new ConcurrentHashMap<>();

    public static void main(String[] arguments) throws IOException {
        Adapter adapter = new Adapter();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            for (Json call : Json.parse("{\"calls\":" + line + "}").list("calls", Json.class)) {
                Thread thread = new Thread(() -> adapter.answer(call));
                adapter.calls.put(call.number("id"), thread);
                thread.setDaemon(true);
                thread.start();
            }
        }
    }

    private void answer(Json call) {
        List<Verdict> verdicts = List.of();
        String error = "";
        try {
            verdicts = perform(call, clients.get(call.text("client")));
        } catch (DeniedException e) {
            verdicts = List.of(e.verdict());
        } catch (InterruptedException | RuntimeException e) {
            error = e.toString();
        }
        System.out.println("{\"id\":" + (long) call.number("id") + ",\"passed\":"
                + verdicts.stream().filter(Verdict::allowed).count() + ",\"local\":"
                + verdicts.stream().anyMatch(Verdict::isLocal) + ",\"error\":" + Json.quote(error) + "}");
    }

    private List<Verdict> perform(Json call, Weir weir) throws InterruptedException {
        Check check = checkOf(call);
        Duration wait = Time.duration(call.number("wait"));
        switch (call.text("op")) {
            case "check" -> {
                Verdict verdict = weir.check(check);
                weir.release(verdict);
                return List.of(verdict);
            }
            case "batch" -> {
                List<Check> copies = Collections.nCopies((int) call.number("size"), check);
                return call.flag("together") ? weir.batchTogether(copies) : weir.batch(copies);
            }
            case "wait" -> {
                return List.of(weir.await(check, FOREVER));
            }
            case "reserve" -> {
                try (Reservation reservation = wait.isZero() ? weir.reserve(check) : weir.reserve(check, wait)) {
                    if (call.has("cost")) {
                        reservation.setCost(Map.of("tokens", call.number("cost")));
                    }
                    return List.of(reservation.verdict());
                }
            }
            case "hold" -> {
                Permit permit = wait.isZero() ? weir.permit(check) : weir.permit(check, wait);
                held.put(call.number("id"), permit);
                return List.of(permit.verdict());
            }
            case "lost" -> {
                CountDownLatch lost = new CountDownLatch(1);
                held.get(call.number("of")).onLost(lost::countDown);
                lost.await();
            }
            case "release" -> held.get(call.number("of")).close();
            case "cancel" -> calls.get(call.number("of")).interrupt();
            case "open" -> clients.put(call.text("client"), open(call));
            case "close" -> weir.close();
            default -> throw new IllegalArgumentException("unknown op " + call.text("op"));
        }
        return List.of();
    }

    private static Check checkOf(Json call) {
        Json attributes = call.object("attributes");
        if (call.has("per_hour")) {
            return Check.limit(attributes.text("client"), (long) call.number("per_hour") + "/h")
                    .name("code");
        }
        return Check.of(attributes.names().stream().collect(Collectors.toMap(name -> name, attributes::text)));
    }

    private static Weir open(Json call) {
        boolean local = call.text("mode").equals("local");
        return Weir.builder(call.list("nodes", String.class).stream()
                        .map(node -> "http://" + node)
                        .toArray(String[]::new))
                .domain("outage")
                .timeout(Time.duration(call.number("timeout")))
                .noAnswer(local ? NoAnswer.LOCAL : NoAnswer.CLOSED)
                .beforeFirstVerdict(local ? NoAnswer.CLOSED : NoAnswer.OPEN)
                .onError(error -> {})
                .build();
    }
}
