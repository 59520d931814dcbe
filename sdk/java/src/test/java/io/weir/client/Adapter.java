package io.weir.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.Weir.NoAnswer;
import io.weir.client.internal.Json;
import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.security.KeyStore;
import java.security.Security;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Collectors;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The adapter for the conformance suite. docs/internals/writing-a-client.md describes what it reads and writes. */
final class Adapter {
    private static final Duration FOREVER = Duration.ofDays(1);

    private final Map<String, Weir> clients = new ConcurrentHashMap<>();
    private final Map<String, SSLContext> trusted = new ConcurrentHashMap<>();
    private final Map<Double, Thread> calls = new ConcurrentHashMap<>();
    private final Map<Double, Permit> held = new ConcurrentHashMap<>();
    private final Map<Double, Reservation> served = new ConcurrentHashMap<>();

    public static void main(String[] arguments) throws IOException {
        if (!System.getenv().getOrDefault("HOSTS", "").isEmpty()) {
            System.setProperty("jdk.net.hosts.file", System.getenv("HOSTS"));
            Security.setProperty("networkaddress.cache.ttl", "0");
        }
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
        } catch (Exception e) {
            error = e.toString();
        }
        System.out.println("{\"id\":" + (long) call.number("id") + ",\"passed\":"
                + verdicts.stream().filter(Verdict::allowed).count() + ",\"local\":"
                + verdicts.stream().anyMatch(Verdict::isLocal) + ",\"error\":" + Json.quote(error) + "}");
    }

    private List<Verdict> perform(Json call, Weir weir) throws Exception {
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
            case "serve" -> {
                Reservation reservation = weir.reserve(check.hits((long) call.number("hits")));
                reservation.setCost((long) call.number("cost"));
                served.put(call.number("id"), reservation);
                return List.of(reservation.verdict());
            }
            case "lost" -> {
                CountDownLatch lost = new CountDownLatch(1);
                held.get(call.number("of")).onLost(lost::countDown);
                lost.await();
            }
            case "release" -> {
                AutoCloseable permit = held.get(call.number("of"));
                (permit == null ? served.get(call.number("of")) : permit).close();
            }
            case "cancel" -> calls.get(call.number("of")).interrupt();
            case "open" -> clients.put(call.text("client"), open(call));
            case "trust" -> trust(call);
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

    private void trust(Json call) throws Exception {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        try (var in = new FileInputStream(call.text("ca"))) {
            for (var ca : CertificateFactory.getInstance("X.509").generateCertificates(in)) {
                store.setCertificateEntry("ca" + store.size(), ca);
            }
        }
        TrustManagerFactory managers = TrustManagerFactory.getInstance("PKIX");
        managers.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, managers.getTrustManagers(), null);
        trusted.put(call.text("client"), context);
    }

    private Weir open(Json call) throws Exception {
        boolean local = call.text("mode").equals("local");
        Weir.Builder builder = Weir.builder(call.list("nodes", String.class).stream()
                        .map(node -> (call.has("ca") ? "https://" : "http://") + node)
                        .toArray(String[]::new))
                .domain("outage")
                .rulesFile("")
                .timeout(Time.duration(call.number("timeout")))
                .beforeFirstVerdict(local ? NoAnswer.CLOSED : NoAnswer.OPEN)
                .onError(error -> {});
        if (!local) { // it is the default
            builder.noAnswer(NoAnswer.CLOSED);
        }
        if (call.has("ca")) {
            trust(call);
            builder.tlsSource(() -> trusted.get(call.text("client")));
        }
        return builder.build();
    }
}
