package io.weir.client.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.weir.client.Weir;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/** Nodes, clients and commands for the tests. */
public final class Nodes {
    public static final Path POLICIES = Path.of("src/test/resources/policies.yaml");
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    /** They lie below those of outgoing connections and of sdk/test, and differ between the JVMs of the tests. */
    private static final AtomicInteger PORTS =
            new AtomicInteger(2000 + 50 * (int) (ProcessHandle.current().pid() % 199));

    private Nodes() {}

    /** Starts a node that outlasts a stall of the machine. Outside CI, the test is skipped if there is no binary. */
    public static WeirServer start(Path policies, String... flags) {
        requireBinary();
        return WeirServer.start(
                Stream.concat(Stream.of("--policies=" + policies, "--check-timeout=10s"), Stream.of(flags))
                        .toArray(String[]::new));
    }

    public static void requireBinary() {
        boolean installed = Stream.of(System.getenv("PATH").split(File.pathSeparator))
                .anyMatch(folder -> Files.exists(Path.of(folder, "weir")));
        assumeTrue(installed || "true".equals(System.getenv("CI")), "weir is not on the PATH: run make java-test");
    }

    public static Weir.Builder client(String url, String domain) {
        return Weir.builder(url).domain(domain).timeout(Duration.ofSeconds(20)).noAnswer(Weir.NoAnswer.CLOSED);
    }

    public static int freePort() {
        while (true) {
            try (ServerSocket socket = new ServerSocket(PORTS.incrementAndGet(), 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (BindException e) {
                // The next one may be free.
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    public static String newKey() {
        return UUID.randomUUID().toString();
    }

    /** Prepares a process that has none of the user's settings. The POM gives HOME a folder of the build. */
    public static ProcessBuilder process(String... command) {
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().keySet().retainAll(List.of("PATH", "HOME", "TMPDIR", "LANG", "LC_ALL"));
        return builder;
    }

    /** Runs a command whose words have no spaces, and returns its output. */
    public static String run(String command) throws Exception {
        Process process = process(command.split(" "))
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        String output = new String(process.getInputStream().readAllBytes(), UTF_8);
        assertEquals(0, process.waitFor(), command);
        return output;
    }

    /** Waits until a value is as wanted. An IOException counts as "not yet". */
    public static <T> void eventually(T want, Callable<T> got) throws Exception {
        long began = System.nanoTime();
        while (System.nanoTime() - began < PATIENCE.toNanos()) {
            try {
                if (want.equals(got.call())) {
                    return;
                }
            } catch (IOException e) {
                // The server does not listen yet.
            }
            Thread.sleep(20);
        }
        assertEquals(want, got.call());
    }

    /** Runs a task on so many threads at once, and returns the results. */
    public static <T> List<T> atOnce(int threads, Callable<T> task) throws Exception {
        try (ExecutorService pool = Executors.newFixedThreadPool(threads)) {
            List<T> results = new ArrayList<>();
            for (Future<T> result : pool.invokeAll(Collections.nCopies(threads, task))) {
                results.add(result.get());
            }
            return results;
        }
    }
}
