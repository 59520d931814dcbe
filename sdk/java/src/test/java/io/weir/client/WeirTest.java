package io.weir.client;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.WeirException.Kind;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.WeirServer;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The calls of the client against a real node. The conformance suite has its failover. */
@Timeout(120)
class WeirTest {
    private static WeirServer node;
    private static Weir weir;

    @BeforeAll
    static void start() {
        node = Nodes.start(Nodes.POLICIES);
        weir = client().build();
    }

    @AfterAll
    static void stop() {
        if (node != null) {
            weir.close();
            node.close();
        }
    }

    private static Weir.Builder client() {
        return Nodes.client(node.url(), "jvm");
    }

    private static Check budget(String user, Object tokens) {
        return Check.of(Map.of("path", "/budget", "user", user, "tokens", tokens));
    }

    private static long left(String user) {
        return weir.peek(budget(user, 1)).remaining();
    }

    @Test
    void aLimitInCodeCountsReportsRefundsAndResets() {
        Check check = Check.limit(newKey(), "5/h")
                .algorithm(Check.Algorithm.TOKEN_BUCKET)
                .burst(10)
                .name("exports");
        assertEquals(7, weir.check(check.hits(3)).remaining());
        assertEquals(7, weir.check(check.hits(0)).remaining());
        assertFalse(weir.report(check.hits(4), "once").repeated());
        assertTrue(weir.report(check.hits(4), "once").repeated());
        weir.refund(check);
        weir.refund(check, "drained by now", Duration.ofDays(1));
        assertEquals(4, weir.peek(check).remaining());
        assertTrue(weir.check(check.hits(5)).retryAfter().orElseThrow().toMinutes() > 5);
        assertEquals(Optional.empty(), weir.check(check.hits(11)).retryAfter());
        weir.reset(check);
        assertEquals(10, weir.peek(check).remaining());
    }

    @Test
    void aWindowMayBeginWithTheFirstHit() {
        Verdict verdict = weir.check(Check.limit(newKey(), "1/300d").anchorAtFirstHit());
        assertEquals("first_hit:1:25920000000ms", verdict.deciding.name);
        assertEquals(300 * 86400, verdict.deciding.reset);

        Check check = Check.limit(newKey(), "1/m").anchorAtFirstHit();
        Counts counts = new Counts();
        KnownPolicy policy = KnownPolicy.of(check.limitFor("a test"));
        counts.learn(policy, check, List.of(weir.check(check).deciding), 1, 1);
        Count count = counts.charges(List.of(policy), check).get(0).count();
        count.take(1, 100);
        assertEquals(60, count.retryAfter(1, 100), 1e-6);
    }

    @Test
    void concurrentChecksAreExactBesideMalformedOnes() throws Exception {
        Check check = Check.limit(newKey(), "500/h").algorithm(Check.Algorithm.SLIDING_LOG);
        List<Integer> passed = Nodes.atOnce(64, () -> {
            int count = 0;
            for (int i = 0; i < 20; i++) {
                Verdict verdict = weir.check(check);
                assertTrue(verdict.isAnswered());
                count += verdict.allowed() ? 1 : 0;
                if (i % 7 == 0) {
                    assertEquals(
                            Kind.BAD_REQUEST,
                            assertThrows(WeirException.class, () -> weir.check(Map.of("no name", "x")))
                                    .kind());
                }
            }
            return count;
        });
        assertEquals(500, passed.stream().mapToInt(count -> count).sum());
    }

    @Test
    void aMalformedCheckDoesNotFailItsBatch() {
        List<Verdict> verdicts =
                weir.batch(List.of(budget(newKey(), "many"), budget(newKey(), 7.0), Check.of(Map.of("no name", "x"))));
        assertEquals(
                List.of(Verdict.Reason.MALFORMED, Verdict.Reason.OK, Verdict.Reason.MALFORMED),
                verdicts.stream().map(Verdict::reason).toList());
        assertEquals(
                5000,
                weir.batch(Collections.nCopies(5000, Check.limit(newKey(), "1/h")))
                        .size());
    }

    @Test
    void aReservationIsSettledAndCorrected() throws Exception {
        String user = newKey();
        Reservation reservation = weir.reserve(budget(user, 70));
        assertThrows(DeniedException.class, () -> weir.reserve(budget(user, 70)));
        reservation.setCost(Map.of("tokens", 40));
        reservation.close();
        assertEquals(60, left(user));
        reservation.setCost(Map.of("tokens", 45));
        eventually(55L, () -> left(user));
        reservation.cancel();
        eventually(100L, () -> left(user));
    }

    @Test
    void aWaitHonoursAPauseAndItsTimeout() throws Exception {
        Map<String, String> attributes = Map.of("path", "/paced", "user", newKey());
        assertTrue(weir.await(attributes, Duration.ofMinutes(1)).allowed());
        assertTrue(weir.await(attributes, Duration.ofMinutes(1)).allowed());
        assertTrue(weir.pause(attributes, "paced", Duration.ofMinutes(30)).toMinutes() > 20);
        assertThrows(DeniedException.class, () -> weir.await(attributes, Duration.ofMinutes(1)));
    }

    @Test
    void aCheckKeepsAnInterrupt() {
        try (Weir fresh = client().build()) {
            for (int i = 0; i < 2; i++) { // the first one connects
                Thread.currentThread().interrupt();
                assertTrue(fresh.limit(newKey(), "1/h").allowed());
                assertTrue(Thread.interrupted());
            }
        }
    }

    @Test
    void closeSettlesCostsAndReleasesPermits() throws Exception {
        String user = newKey();
        Check slot = Check.of(Map.of("path", "/slot/a", "api_key", user));
        Weir own = client().onError(error -> {}).build();
        own.reserve(budget(user, 70)).setCost(Map.of("tokens", 10));
        Permit permit = own.permit(slot);
        own.close();
        assertEquals(90, left(user));
        assertTrue(permit.isLost() && weir.peek(slot).allowed());
        assertThrows(IllegalStateException.class, () -> own.check(slot));
    }

    @Test
    void aCostIsCountedAlthoughNoNodeHasAnsweredItsReservation() throws Exception {
        for (Weir.NoAnswer mode : List.of(Weir.NoAnswer.OPEN, Weir.NoAnswer.LOCAL)) {
            String user = newKey();
            AtomicBoolean failing = new AtomicBoolean();
            Supplier<String> key = () -> failing.get() ? "not a key" : "";
            try (Weir own =
                    client().noAnswer(mode).key(key).onError(error -> {}).build()) {
                own.check(budget(user, 10));
                failing.set(true);
                Reservation reservation = own.reserve(budget(user, 70));
                assertFalse(reservation.verdict().isAnswered());
                failing.set(false);
                reservation.setCost(Map.of("tokens", 25));
                reservation.close();
            }
            assertEquals(65, left(user), mode.name());
        }
    }

    @Test
    void aDomainWithoutPoliciesIsReported() {
        List<String> errors = new CopyOnWriteArrayList<>();
        try (Weir mistyped = client().domain("jwm")
                .onError(error -> errors.add(error.getMessage()))
                .build()) {
            IntStream.range(0, 50).forEach(i -> mistyped.check(Map.of("path", "/v1/a", "api_key", "k")));
        }
        assertEquals(
                List.of(
                        "no policy applied to the first 20 checks: check the domain jwm and the names of the attributes"),
                errors);
    }

    @Test
    void badOptionsAreRefused() throws Exception {
        List.of(
                        Weir.builder("127.0.0.1:7072").domain("a"),
                        Weir.builder(node.url()),
                        client().timeout(Duration.ZERO),
                        client().tls(SSLContext.getDefault()),
                        client().beforeFirstVerdict(Weir.NoAnswer.CLOSED),
                        Weir.builder("http://weir.example").domain("a").key("secret"))
                .forEach(builder -> assertThrows(IllegalArgumentException.class, builder::build));
        assertThrows(IllegalArgumentException.class, () -> client().key("two\r\nlines"));
        assertThrows(IllegalArgumentException.class, () -> Check.of(Map.of("user", Optional.of("ann"))));
    }

    @Test
    void anExitLogsTheReportsThatAreLost() throws Exception {
        String java = ProcessHandle.current().info().command().orElseThrow();
        String output = Nodes.run(
                java + " -cp target/classes:target/test-classes " + Exiting.class.getName() + " " + Nodes.freePort());
        assertTrue(output.contains("exited before 1 requests"), output);
    }

    static final class Exiting {
        public static void main(String[] port) {
            Weir.builder("http://127.0.0.1:" + port[0])
                    .domain("jvm")
                    .noAnswer(Weir.NoAnswer.LOCAL)
                    .onError(System.out::println)
                    .build()
                    .limit("ann", "1/h");
        }
    }

    @Test
    void tlsChecksTheHostAndNodesCheckTheKey(@TempDir Path folder) throws Exception {
        String grpc = "127.0.0.1:" + Nodes.freePort();
        Nodes.run("weir cert ca --dir " + folder);
        Nodes.run("weir cert node --dir " + folder + " --node-id n --host 127.0.0.1");
        String ca = "--tls-ca=" + folder + "/ca.crt";
        try (WeirServer secure = Nodes.start(
                Nodes.POLICIES,
                "--auth=on",
                "--grpc-addr=" + grpc,
                "--http-addr=127.0.0.2:0",
                ca,
                "--tls-cert=" + folder + "/n.crt",
                "--tls-key=" + folder + "/n.key")) {
            assertTrue(errorOf(Nodes.client(secure.url().replace("http:", "https:"), "jvm")
                            .tls(trusting(folder)))
                    .contains("No subject alternative names"));
        }
        try (WeirServer secure = Nodes.start(
                Nodes.POLICIES,
                "--auth=on",
                "--grpc-addr=" + grpc,
                ca,
                "--tls-cert=" + folder + "/n.crt",
                "--tls-key=" + folder + "/n.key")) {
            Path key = Files.writeString(
                    folder.resolve("key"), Nodes.run("weir auth bootstrap --addr " + grpc + " " + ca));
            Weir.Builder builder = Nodes.client(secure.url().replace("http:", "https:"), "jvm");
            assertTrue(errorOf(builder).contains("certification path"));
            assertTrue(errorOf(builder.tls(trusting(folder)).key("wrong")).startsWith("REFUSED"));
            assertEquals("", errorOf(builder.keyFile(key)));
        }
    }

    /** Returns the errors of two checks, of which the second uses a kept connection. */
    private static String errorOf(Weir.Builder builder) {
        StringBuilder errors = new StringBuilder();
        try (Weir own = builder.onError(error -> errors.append(error.kind() + " " + error.getMessage()))
                .build()) {
            for (int i = 0; i < 2; i++) {
                assertEquals(own.limit(newKey(), "1/h").allowed(), errors.isEmpty());
            }
        }
        return errors.toString();
    }

    private static SSLContext trusting(Path folder) throws Exception {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        try (InputStream in = Files.newInputStream(folder.resolve("ca.crt"))) {
            store.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
        }
        TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(store);
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(null, trust.getTrustManagers(), null);
        return tls;
    }
}
