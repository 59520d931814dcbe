package io.weir.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.weir.client.testing.Nodes;
import io.weir.client.testing.WeirServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.Timeout;

/** Servers that are no nodes. The tests run with a heap of 512 MiB, which an endless answer would fill. */
@Timeout(120)
class BadAnswerTest {
    private static final String OK = "HTTP/1.1 200 OK\r\n";
    private static final String CHUNKED = OK + "Transfer-Encoding: chunked\r\n\r\n";

    /** The server sends the start, and then repeats the rest with pauses of so many milliseconds. */
    private record Case(String start, String rest, int pause, String error) {}

    private static Case body(String body, String error) {
        return new Case(OK + "Content-Length: " + body.length() + "\r\n\r\n" + body, "", 0, error);
    }

    @TestFactory
    Stream<DynamicTest> aBadAnswerGivesAnErrorAndNoAllow() {
        return Stream.of(
                        new Case(OK + "\r\n", "x".repeat(8192), 0, "the answer has more than"),
                        new Case(CHUNKED, "1000\r\n" + "x".repeat(4096) + "\r\n", 0, "the answer has more than"),
                        new Case(CHUNKED + "0\r\n", "A: b\r\n".repeat(1000), 0, "the answer has more than"),
                        new Case(OK, "A: b\r\n".repeat(1000), 0, "the head of the answer"),
                        new Case(OK + "Content-Length: 99999999999\r\n\r\n", "", 0, "the answer has more than"),
                        new Case(CHUNKED + "-5\r\n", "", 0, "malformed status or length"),
                        new Case("SSH-2.0-OpenSSH\r\n", "", 0, "is not HTTP/1"),
                        new Case(OK + "Content-Length: 9000\r\n\r\n", " ", 20, "timed out"),
                        body("<html>", "is not a node's"),
                        body("{}", "is not a node's"),
                        body("{\"allowed\":tru}", "bad JSON"),
                        body("{\"allowed\":true,\"a\":" + "[".repeat(100_000), "nested too deeply"))
                .map(bad -> dynamicTest(bad.error, () -> run(bad)));
    }

    @Test
    void evenAReservationMovesOnFromAnOverloadedNode() throws Exception {
        String problem = "{\"detail\":\"too many calls wait\",\"reason\":\"overloaded\"}";
        Case overloaded =
                new Case("HTTP/1.1 503 Busy\r\nContent-Length: " + problem.length() + "\r\n\r\n" + problem, "", 0, "");
        try (ServerSocket server = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
                WeirServer node = Nodes.start(Nodes.POLICIES);
                Weir weir = Nodes.client("http://127.0.0.1:" + server.getLocalPort() + "," + node.url(), "jvm")
                        .build()) {
            new Thread(() -> serve(server, overloaded)).start();
            assertEquals(4, weir.reserve(Check.limit("ann", "5/h")).verdict().remaining());
        }
    }

    /** The interrupt closes the new connection while the thread reads. That is no failure of the node. */
    @Test
    void anInterruptedVirtualThreadGetsItsVerdict() throws Exception {
        Case denial = body("{\"allowed\":false,\"reason\":\"limited\"}", "");
        for (int i = 0; i < 5; i++) {
            try (ServerSocket server = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
                    Weir weir = Nodes.client("http://127.0.0.1:" + server.getLocalPort(), "jvm")
                            .build()) {
                FutureTask<Verdict> check = new FutureTask<>(() -> weir.limit("ann", "1/s"));
                Thread caller = Thread.startVirtualThread(check);
                try (Socket first = server.accept()) {
                    first.getInputStream().read();
                    caller.interrupt();
                    new Thread(() -> serve(server, denial)).start();
                    Thread.sleep(20);
                    first.getOutputStream().write(denial.start.getBytes(UTF_8)); // for a worker that reads by now
                    assertEquals(Verdict.Reason.LIMITED, check.get().reason());
                }
            }
        }
    }

    @Test
    void onlyTheErrorOfANameMentionsTheCacheOfLookups() {
        for (String host : List.of("localhost", "127.0.0.1")) {
            List<String> errors = new CopyOnWriteArrayList<>();
            try (Weir weir = Nodes.client("http://" + host + ":" + Nodes.freePort(), "jvm")
                    .onError(error -> errors.add(error.getMessage()))
                    .build()) {
                weir.limit("ann", "1/s");
                assertEquals(
                        host.equals("localhost"), errors.get(0).contains("networkaddress.cache.ttl"), errors.get(0));
            }
        }
    }

    private static void run(Case bad) throws Exception {
        List<String> errors = new CopyOnWriteArrayList<>();
        Duration timeout = Duration.ofMillis(bad.pause > 0 ? 500 : 20_000);
        try (ServerSocket server = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
                Weir weir = Nodes.client("http://127.0.0.1:" + server.getLocalPort(), "jvm")
                        .timeout(timeout)
                        .onError(error -> errors.add(error.getMessage()))
                        .build()) {
            new Thread(() -> serve(server, bad)).start();
            Verdict verdict = weir.limit("ann", "1/s");
            assertEquals(Verdict.Reason.UNAVAILABLE, verdict.reason());
            assertTrue(errors.get(0).contains(bad.error), errors.toString());
        }
    }

    private static void serve(ServerSocket server, Case bad) {
        try (Socket socket = server.accept()) {
            socket.getOutputStream().write(bad.start.getBytes(UTF_8));
            while (!bad.rest.isEmpty()) {
                socket.getOutputStream().write(bad.rest.getBytes(UTF_8));
                Thread.sleep(bad.pause);
            }
            socket.getInputStream().readAllBytes();
        } catch (IOException | InterruptedException e) {
            // The client has closed the connection.
        }
    }
}
