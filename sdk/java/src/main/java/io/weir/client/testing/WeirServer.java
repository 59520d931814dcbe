package io.weir.client.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A real node on free ports, for tests. It runs the binary "weir" of the PATH, or the one that the system property
 * "weir.binary" names.
 *
 * <pre>{@code
 * try (WeirServer node = WeirServer.start(Path.of("site.yaml"));
 *         Weir weir = Weir.builder(node.url()).domain("site").build()) {
 *     assertTrue(weir.check(Map.of("user", "ann")).allowed());
 * }
 * }</pre>
 */
public final class WeirServer implements AutoCloseable {
    private static final Pattern READY = Pattern.compile(", HTTP (\\S+),.*^ready$", Pattern.DOTALL | Pattern.MULTILINE);
    private static final Duration START_TIME = Duration.ofMinutes(1);
    private static final int MAX_OUTPUT = 64 << 10;

    private final Process process;
    private final Path log;
    private final Thread exitHook = new Thread(this::stop, "weir-server-exit");
    private String url = "";

    private WeirServer(Process process, Path log) {
        this.process = process;
        this.log = log;
    }

    /** Starts a node with a file or a folder of policies, and waits until it is ready. */
    public static WeirServer start(Path policies) {
        return start("--policies=" + policies);
    }

    /** Starts "weir serve" with further flags, and waits until it is ready. It ignores the variables WEIR_*. */
    public static WeirServer start(String... flags) {
        List<String> command = new ArrayList<>(List.of(System.getProperty("weir.binary", "weir"), "serve"));
        Stream.of("grpc", "http", "peer", "gossip").forEach(port -> command.add("--" + port + "-addr=127.0.0.1:0"));
        command.addAll(List.of(flags));
        System.setProperty("weir.testing", "true"); // clients then have no default file of rules
        WeirServer server = null;
        try {
            Path log = Files.createTempFile("weir", ".log");
            log.toFile().deleteOnExit();
            ProcessBuilder builder =
                    new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile());
            builder.environment().keySet().removeIf(name -> name.startsWith("WEIR_"));
            server = new WeirServer(launch(builder), log);
            Runtime.getRuntime().addShutdownHook(server.exitHook);
            server.awaitReady();
            return server;
        } catch (IOException | InterruptedException e) {
            if (server != null) {
                server.close();
            }
            if (e instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            throw new IllegalStateException(command.get(0) + " serve did not become ready: " + e.getMessage(), e);
        }
    }

    private static Process launch(ProcessBuilder builder) throws IOException {
        try {
            return builder.start();
        } catch (IOException e) {
            String advice = "install weir from a release, or give its path in the system property weir.binary";
            throw new IOException(e.getMessage() + "; " + advice, e);
        }
    }

    /** Returns the URL of the node's HTTP port. */
    public String url() {
        return url;
    }

    /** Returns the node's process, as for a test of an outage. */
    public ProcessHandle process() {
        return process.toHandle();
    }

    /** Kills the node, and waits until it has ended. */
    @Override
    public void close() {
        stop();
        try {
            Runtime.getRuntime().removeShutdownHook(exitHook);
        } catch (IllegalStateException e) {
            // The JVM is exiting, and the hook runs already.
        }
    }

    private void stop() {
        process.destroyForcibly().onExit().join();
    }

    private void awaitReady() throws IOException, InterruptedException {
        long began = System.nanoTime();
        while (true) {
            boolean ended = process.waitFor(20, TimeUnit.MILLISECONDS);
            String output;
            try (InputStream in = Files.newInputStream(log)) {
                output = new String(in.readNBytes(MAX_OUTPUT), UTF_8);
            }
            Matcher ready = READY.matcher(output);
            if (ended || System.nanoTime() - began > START_TIME.toNanos()) {
                throw new IOException(output);
            } else if (ready.find()) {
                url = "http://" + ready.group(1);
                return;
            }
        }
    }
}
