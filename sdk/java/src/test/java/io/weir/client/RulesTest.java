package io.weir.client;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.internal.Json;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.Relay;
import io.weir.client.testing.WeirServer;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** How a client in the mode "local" gets, keeps and uses its rules. */
@Timeout(120)
class RulesTest {
    private static final String POLICIES = """
        domain: %s
        policies:
          - {name: login, routes: [POST /login], key: [client], response: {status: 403}, limits: [{rate: 2/h}]}
          - {name: free, group: plan, match: {path: /api}, key: [client], limits: [{rate: 3/month}]}
          - {name: pro, group: plan, match: {path: /api, client.tier: pro}, key: [client], limits: [{rate: 10/month}]}
          - {name: visitors, match: {path: /**}, key: [client_ip], limits: [{rate: 100000/h}]}
          - {name: bill, match: {path: /bill/**}, key: [client], meter: true, limits: [{rate: 1000000/month}]}
        """;
    private static final String GRPC = "127.0.0.1:" + Nodes.freePort();
    private static WeirServer node;

    private final String domain = newKey();
    private final Set<String> errors = ConcurrentHashMap.newKeySet();
    private Relay relay;
    private Path file;

    /** While it is set, calls fail before they are sent, which is faster than an error of the relay. */
    private volatile boolean lacksKey;

    @TempDir
    Path folder;

    @BeforeAll
    static void startNode() {
        Nodes.requireBinary();
        node = WeirServer.start("--check-timeout=10s", "--grpc-addr=" + GRPC);
    }

    @AfterAll
    static void stopNode() {
        if (node != null) {
            node.close();
        }
    }

    @BeforeEach
    void startRelay() throws Exception {
        apply(POLICIES);
        relay = new Relay(node.url());
        file = folder.resolve("new/" + domain + ".json");
    }

    @AfterEach
    void stopRelay() {
        relay.close();
    }

    private void apply(String policies) throws Exception {
        Path document = Files.writeString(folder.resolve("site.yaml"), policies.formatted(domain));
        Nodes.run("weir policy apply --yes --addr " + GRPC + " " + document);
    }

    private Weir.Builder client() {
        return Nodes.client(relay.url(), domain)
                .noAnswer(Weir.NoAnswer.LOCAL)
                .key(() -> lacksKey ? "not a key" : "")
                .rulesFile(folder + "/new/{domain}.json")
                .onError(error -> errors.add(error.level + " " + error.getMessage()));
    }

    /** Returns a client that has served only "/", once it has saved its rules. */
    private Weir clientWithRules() throws Exception {
        Weir weir = client().build();
        weir.check(Map.of("path", "/"));
        eventually(true, () -> Files.exists(file));
        return weir;
    }

    private static Map<String, String> login(String client) {
        return Map.of("client", client, "method", "POST", "path", "/login");
    }

    private static long passed(Weir weir, int requests, Map<String, String> attributes) {
        return IntStream.range(0, requests)
                .filter(i -> weir.check(attributes).allowed())
                .count();
    }

    private long logged(Level level, String text) {
        return errors.stream()
                .filter(error -> error.startsWith(level + " ") && error.contains(text))
                .count();
    }

    /** Adds attributes of 56 KB that no policy reads, so that 300 reports crowd the backlog and 1,200 fill it. */
    private static Map<String, String> padded(Map<String, String> attributes) {
        Map<String, String> all = new HashMap<>(attributes);
        IntStream.range(0, 28).forEach(i -> all.put("pad" + i, "x".repeat(2000)));
        return all;
    }

    private List<Json> ledger() throws IOException {
        String body = Http.get(URI.create(node.url()).getPort(), "/v1/ledger?domain=" + domain)
                .body();
        return Json.parse(body).list("rows", Json.class);
    }

    @Test
    void rulesHoldInAnOutageAndAfterARestart() throws Exception {
        try (Weir weir = clientWithRules();
                Weir restarted = client().build()) {
            assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
            relay.status = 503;
            for (Weir each : List.of(weir, restarted)) {
                assertEquals(2, passed(each, 6, login("ann")));
                Verdict denial = each.check(login("ann"));
                assertEquals(403, denial.response().orElseThrow().status());
                assertTrue(denial.retryAfter().orElseThrow().toMinutes() > 1);
            }
        }
    }

    @Test
    void anUnknownCallerGetsThePaidPlanAndARetryOfSeconds() throws Exception {
        try (Weir weir = clientWithRules()) {
            relay.status = 503;
            Map<String, String> unknown = Map.of("client", "bob", "path", "/api");
            assertEquals(10, passed(weir, 12, unknown));
            assertEquals(Duration.ofSeconds(5), weir.check(unknown).retryAfter().orElseThrow());
            Map<String, String> free = Map.of("client", "eve", "path", "/api", "client.tier", "free");
            assertEquals(3, passed(weir, 12, free));
            assertEquals(Duration.ofSeconds(5), weir.check(free).retryAfter().orElseThrow());
        }
    }

    @Test
    void aPeekDecidesOnlyLaterPeeks() throws Exception {
        try (Weir weir = clientWithRules();
                Weir other = Nodes.client(node.url(), domain).build()) {
            assertEquals(2, passed(other, 2, login("ann")));
            assertFalse(weir.peek(Check.of(login("ann"))).allowed());
            Map<String, String> unknown = Map.of("client", "ann", "path", "/api");
            assertEquals(3, weir.peek(Check.of(unknown)).deciding.limit);
            relay.status = 503;
            assertFalse(weir.peek(Check.of(login("ann"))).allowed());
            assertEquals(10, passed(weir, 12, unknown));
        }
    }

    @Test
    void aChangeReachesTheClientAndKeepsItsCounts() throws Exception {
        try (Weir weir = clientWithRules()) {
            assertEquals(1, passed(weir, 1, login("ann")));
            assertFalse(weir.check(login("bob")).json.has("description"));
            apply(POLICIES.replace("[{rate: 2/h}]", "[{name: new, rate: 400/s}, {name: '1', rate: 2/h}]")
                    + "  - {name: upload, match: {path: /upload}, key: [client], limits: [{rate: 1/h}]}\n");
            eventually(
                    true,
                    () -> weir.check(Map.of("path", "/")).allowed()
                            && Files.readString(file).contains("upload"));
            relay.status = 503;
            assertEquals(1, passed(weir, 3, Map.of("client", "ann", "path", "/upload")));
            assertEquals(1, passed(weir, 3, login("ann")));
        }
    }

    @Test
    void aFileOfTheCommandLimitsInAnyEncoding() throws Exception {
        String rules = Nodes.run("weir policy rules " + folder.resolve("site.yaml"));
        relay.status = 503;
        for (byte[] bytes :
                List.of(rules.getBytes(UTF_8), ("\ufeff" + rules).getBytes(UTF_8), rules.getBytes(UTF_16))) {
            try (Weir weir = client().rulesFile(
                            Files.write(folder.resolve("rules.json"), bytes).toString())
                    .build()) {
                assertEquals(2, passed(weir, 6, login("ann")));
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "{\"domain\":", "{}", "domain: site", "{\"domain\":\"other\",\"tag\":1}"})
    void anUnusableFileIsIgnoredWithOneLine(String text) throws Exception {
        Files.createDirectory(file.getParent());
        Files.writeString(file, text);
        relay.status = 503;
        try (Weir weir = client().build()) {
            assertEquals(6, passed(weir, 6, login("ann")));
            assertEquals(1, logged(Level.WARNING, "is ignored"), errors.toString());
            assertEquals(1, logged(Level.ERROR, "pass without a limit"), errors.toString());
            relay.status = 0;
            eventually(false, () -> weir.check(Map.of("path", "/")).json.has("description"));
        }
        assertEquals(!text.isEmpty(), Files.readString(file).equals(text));
    }

    @Test
    void theDefaultFileBelongsToAProgramAndNoTestHasOne() throws Exception {
        Path rules = Files.createDirectories(folder.resolve("cache/weir/rules"));
        Files.setLastModifiedTime(Files.createFile(rules.resolve("unused.json")), FileTime.fromMillis(0));
        assertEquals("2", runLogins(folder));
        try (Stream<Path> files = Files.list(rules)) {
            String names =
                    files.map(path -> path.getFileName().toString()).toList().toString();
            assertTrue(names.matches("\\[[0-9a-f]{24}-" + domain + "\\.json]"), names);
        }
        relay.status = 503;
        assertEquals("2", runLogins(folder));
        assertEquals("6", runLogins(rules));
        RulesFile inTest = new RulesFile(null, domain, relay.url(), errors::add);
        inTest.save(Nodes.run("weir policy rules " + folder.resolve("site.yaml")));
        assertEquals(Json.EMPTY, inTest.load());
    }

    private String runLogins(Path workingDirectory) throws Exception {
        String java = ProcessHandle.current().info().command().orElseThrow();
        String classes = Path.of("target/classes").toAbsolutePath() + ":"
                + Path.of("target/test-classes").toAbsolutePath();
        ProcessBuilder program =
                Nodes.process(java, "-cp", classes, Logins.class.getName(), relay.url(), domain, folder + "/cache");
        program.environment().put("XDG_CACHE_HOME", folder + "/cache");
        Process process = program.directory(workingDirectory.toFile())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        return new String(process.getInputStream().readAllBytes(), UTF_8).strip();
    }

    /** Prints how many of six logins pass, and ends without closing its client once the cache has the rules. */
    static final class Logins {
        public static void main(String[] arguments) throws Exception {
            Weir weir = Weir.builder(arguments[0])
                    .domain(arguments[1])
                    .timeout(Duration.ofSeconds(20))
                    .build();
            Map<String, String> login = Map.of("client", "ann", "method", "POST", "path", "/login");
            System.out.println(IntStream.range(0, 6)
                    .filter(i -> weir.check(login).allowed())
                    .count());
            var rules = Path.of(arguments[2], "weir/rules").toFile();
            for (int i = 0; i < 1000 && rules.list((_, name) -> name.contains(arguments[1])).length == 0; i++) {
                Thread.sleep(20);
            }
        }
    }

    @Test
    void aKeyThatIsRefusedFromTheStartIsAnErrorAndLaterAnOutage() throws Exception {
        try (Weir weir = client().build()) {
            relay.status = 401;
            assertEquals(
                    WeirException.Kind.REFUSED,
                    assertThrows(WeirException.class, () -> weir.check(login("ann")))
                            .kind());
            assertEquals(1, logged(Level.ERROR, "nodes refuse the key"));
            relay.status = 0;
            weir.check(Map.of("path", "/"));
            eventually(true, () -> Files.exists(file));
            relay.status = 401;
            assertEquals(2, passed(weir, 6, login("ann")));
        }
    }

    @Test
    void noRulesAreFetchedInOtherModesOrFromANodeWithoutRules() throws Exception {
        try (Weir open = client().noAnswer(Weir.NoAnswer.OPEN).build();
                Weir closed = client().noAnswer(Weir.NoAnswer.CLOSED).build();
                Weir local = client().build()) {
            relay.edit = body -> body.replaceAll("\"rules\":\\d+", "\"rules\":0");
            List.of(open, closed, local).forEach(weir -> weir.check(login(newKey())));
            Thread.sleep(300);
            assertEquals(Set.of("/v1/check"), relay.paths);
            relay.status = 503;
            assertEquals(2, passed(local, 6, login("ann")));
        }
    }

    @Test
    void anAccountWithManyPathsIsBilledInFullAfterAFlood() throws Exception {
        try (Weir weir = clientWithRules()) {
            lacksKey = true;
            for (int i = 0; i < 1320; i++) {
                String path = i < 320 ? "/" : "/bill/" + i;
                weir.check(
                        padded(Map.of("client_ip", "10.0." + i / 256 + "." + i % 256, "path", path, "client", "acme")));
            }
            lacksKey = false;
        }
        eventually(
                List.of(1000.0),
                () -> ledger().stream().map(row -> row.number("used")).toList());
        assertEquals(List.of(), ledger().getFirst().list("losses", Json.class));
    }

    @Test
    void droppedMeteredRequestsMarkTheRows() throws Exception {
        try (Weir weir = client().build()) {
            lacksKey = true;
            // Without rules, the client cannot tell which attributes matter.
            IntStream.range(0, 320).forEach(i -> weir.check(padded(Map.of("client", "acme", "path", "/bill/" + i))));
            lacksKey = false;
        }
        eventually(
                "lost client",
                () -> ledger().stream()
                        .flatMap(row -> row.list("losses", Json.class).stream()
                                .map(loss -> row.text("mark") + " " + loss.text("cause")))
                        .findFirst()
                        .orElse(""));
    }
}
