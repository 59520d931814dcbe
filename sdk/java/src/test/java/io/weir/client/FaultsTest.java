package io.weir.client;

import static io.weir.client.testing.Nodes.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.internal.Json;
import io.weir.client.testing.Http;
import io.weir.client.testing.Nodes;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** 64 threads in the mode "local", while three nodes are frozen, killed and rolled. Half are virtual. */
@EnabledOnOs(OS.LINUX)
@Timeout(240)
class FaultsTest {
    private static final int THREADS = 64;
    private static final int USERS = 16;

    /** A slower call, in seconds, has waited for a node that does not answer. */
    private static final double HEALTHY_CALL = 0.1;

    private final int[][] ports = Stream.generate(
                    () -> IntStream.generate(Nodes::freePort).limit(4).toArray())
            .limit(3)
            .toArray(int[][]::new);
    private final Process[] nodes = new Process[3];
    private final Map<String, LongAdder> served = new ConcurrentHashMap<>();
    private final Map<String, LongAdder> atRisk = new ConcurrentHashMap<>();
    private final LongAdder deniedPassed = new LongAdder();
    private final LongAdder decidedLocally = new LongAdder();

    /** Each phase has customers of its own, so that a mark excuses only the bills of one fault. */
    private volatile String phase = "calm";

    /** When the phase's signal killed or froze a node, which may lose the hits before it. It is infinite until then. */
    private volatile double signalled;

    @TempDir
    Path folder;

    @AfterEach
    void killNodes() {
        Stream.of(nodes)
                .filter(Objects::nonNull)
                .forEach(node -> node.destroyForcibly().onExit().join());
    }

    @Test
    void denialsHoldAndBillsAreRightOrMarked() throws Exception {
        Nodes.requireBinary();
        for (int i = 0; i < nodes.length; i++) {
            start(i);
        }
        awaitSettled();
        Set<Thread> threadsBefore = clientThreads();
        Set<String> socketsBefore = sockets();
        String[] urls =
                Stream.of(ports).map(own -> "http://127.0.0.1:" + own[0]).toArray(String[]::new);
        try (Weir weir = Weir.builder(urls)
                .domain("faults")
                .noAnswer(Weir.NoAnswer.LOCAL)
                .onError(error -> {})
                .build()) {
            for (int i = 0; i < USERS; i++) {
                Check denied = Check.of(Map.of("path", "/denied", "user", "denied" + i));
                eventually(true, () -> isExactDenial(weir.check(denied)));
            }
            runTraffic(weir);
        }
        assertEquals(threadsBefore, clientThreads());
        assertEquals(socketsBefore, sockets());
        assertEquals(0, deniedPassed.sum());
        assertTrue(decidedLocally.sum() > 0);
    }

    private static boolean isExactDenial(Verdict verdict) {
        return verdict.reason() == Verdict.Reason.LIMITED
                && verdict.degradedReason().isEmpty();
    }

    private void runTraffic(Weir weir) throws Exception {
        List<ExecutorService> pools =
                List.of(Executors.newCachedThreadPool(), Executors.newVirtualThreadPerTaskExecutor());
        List<Future<?>> callers = new ArrayList<>();
        try {
            for (int i = 0; i < THREADS; i++) {
                int user = i % USERS;
                callers.add(pools.get(i / USERS % 2).submit(() -> call(weir, user)));
            }
            playFaults();
        } finally {
            phase = "";
            pools.forEach(ExecutorService::shutdown);
        }
        for (Future<?> caller : callers) {
            caller.get();
        }
    }

    private Void call(Weir weir, int user) throws InterruptedException {
        for (String now = phase; !now.isEmpty(); now = phase) {
            double began = Time.now();
            Verdict verdict = weir.check(Map.of("path", "/billed", "user", now + user));
            boolean metFault = began <= signalled || Time.now() - began > HEALTHY_CALL;
            atRisk(now + user).add(metFault ? 1 : 0);
            served(now + user).add(verdict.allowed() ? 1 : 0);
            decidedLocally.add(verdict.isLocal() ? 1 : 0);
            deniedPassed.add(
                    weir.check(Map.of("path", "/denied", "user", "denied" + user))
                                    .allowed()
                            ? 1
                            : 0);
            Thread.sleep(50);
        }
        return null;
    }

    private void playFaults() throws Exception {
        audit("calm", () -> Thread.sleep(2000)); // the counts reach their replicas meanwhile
        audit("rolled", () -> {
            for (int i = 0; i < nodes.length; i++) {
                nodes[i].destroy();
                nodes[i].waitFor();
                start(i);
                awaitSettled();
            }
        });
        signalled = Double.POSITIVE_INFINITY;
        audit("all-frozen", () -> freeze(nodes));
        signalled = Double.POSITIVE_INFINITY;
        audit("one-frozen", () -> freeze(nodes[0]));
        signalled = Double.POSITIVE_INFINITY;
        audit("killed", () -> {
            nodes[1].destroyForcibly().waitFor();
            signalled = Time.now();
            Thread.sleep(2000);
            start(1);
            awaitSettled();
        });
    }

    private interface Fault {
        void play() throws Exception;
    }

    /** Plays a fault, and compares the bills of its customers before the next fault can mark them. */
    private void audit(String name, Fault fault) throws Exception {
        phase = name;
        fault.play();
        phase = "idle";
        Thread.sleep(1500); // marked rows get their late reports too
        eventually(List.of(), () -> wrongBills(name));
        List<Json> rows = ledger(name);
        System.out.printf(
                "%s: served %d, at risk %d, billed %.0f, and %d of %d rows are marked%n",
                name,
                IntStream.range(0, USERS)
                        .mapToLong(user -> served(name + user).sum())
                        .sum(),
                IntStream.range(0, USERS)
                        .mapToLong(user -> atRisk(name + user).sum())
                        .sum(),
                rows.stream().mapToDouble(FaultsTest::used).sum(),
                rows.stream().filter(FaultsTest::isMarked).count(),
                rows.size());
    }

    private LongAdder served(String user) {
        return served.computeIfAbsent(user, name -> new LongAdder());
    }

    private LongAdder atRisk(String user) {
        return atRisk.computeIfAbsent(user, name -> new LongAdder());
    }

    private void freeze(Process... frozen) throws Exception {
        String ids = Stream.of(frozen).map(node -> " " + node.pid()).collect(Collectors.joining());
        signal("-STOP" + ids);
        signalled = Time.now();
        Thread.sleep(3000);
        signal("-CONT" + ids);
        awaitSettled();
    }

    private static void signal(String arguments) throws Exception {
        assertEquals(
                0, new ProcessBuilder("sh", "-c", "kill " + arguments).start().waitFor());
    }

    private void start(int i) throws IOException {
        String command =
                ("weir serve --bootstrap-expect=3 --node-id=n%d --policies=%s --data-dir=%s --join=127.0.0.1:%d "
                                + "--http-addr=127.0.0.1:%d --grpc-addr=127.0.0.1:%d --peer-addr=127.0.0.1:%d --gossip-addr=127.0.0.1:%d")
                        .formatted(
                                i,
                                Nodes.POLICIES,
                                folder.resolve("n" + i),
                                ports[(i + 1) % 3][3],
                                ports[i][0],
                                ports[i][1],
                                ports[i][2],
                                ports[i][3]);
        nodes[i] = Nodes.process(command.split(" "))
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(new File("target/faults-n" + i + ".log")))
                .start();
    }

    private void awaitSettled() throws Exception {
        for (int[] own : ports) {
            eventually(200, () -> Http.get(own[0], "/readyz?settled=1").status());
        }
    }

    private List<Json> ledger(String phase) throws IOException {
        Http response = Http.get(ports[0][0], "/v1/ledger?domain=faults&by=month");
        return Json.parse(response.body()).list("rows", Json.class).stream()
                .filter(row -> row.object("key").text("user").startsWith(phase))
                .toList();
    }

    private static boolean isMarked(Json row) {
        return !row.text("mark").isEmpty();
    }

    /** The ledger writes large numbers as strings. */
    private static double used(Json row) {
        return row.text("used").isEmpty() ? row.number("used") : Double.parseDouble(row.text("used"));
    }

    /** A mark excuses one hit for each call that the fault has met. */
    private List<String> wrongBills(String phase) throws IOException {
        List<Json> rows = ledger(phase);
        List<String> wrong = new ArrayList<>();
        for (int i = 0; i < USERS; i++) {
            String user = phase + i;
            List<Json> own = rows.stream()
                    .filter(row -> row.object("key").text("user").equals(user))
                    .toList();
            double billed = own.stream().mapToDouble(FaultsTest::used).sum();
            long excused =
                    own.stream().anyMatch(FaultsTest::isMarked) ? atRisk(user).sum() : 0;
            if (Math.abs(billed - served(user).sum()) > excused) {
                wrong.add("%s was served %s and billed %.0f, and its marks %s excuse %d"
                        .formatted(
                                user,
                                served(user),
                                billed,
                                own.stream()
                                        .map(row -> row.list("marks", String.class))
                                        .toList(),
                                excused));
            }
        }
        return wrong;
    }

    private static Set<Thread> clientThreads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("weir-client"))
                .collect(Collectors.toSet());
    }

    /** Returns the TCP sockets of this process. */
    private static Set<String> sockets() throws IOException {
        String tcp = Files.readString(Path.of("/proc/net/tcp"))
                + (Files.exists(Path.of("/proc/net/tcp6")) ? Files.readString(Path.of("/proc/net/tcp6")) : "");
        Set<String> sockets = new HashSet<>();
        for (File descriptor : new File("/proc/self/fd").listFiles()) {
            try {
                String target = Files.readSymbolicLink(descriptor.toPath()).toString();
                if (target.startsWith("socket:") && tcp.contains(" " + target.replaceAll("\\D", "") + " ")) {
                    sockets.add(target);
                }
            } catch (IOException e) {
                // It was the descriptor of the listing itself.
            }
        }
        return sockets;
    }
}
