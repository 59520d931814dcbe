package io.weir.client.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;

/** Passes calls on to a node one by one, or answers them with an error of a node. */
public final class Relay implements AutoCloseable {
    static {
        System.setProperty("sun.net.httpserver.nodelay", "true");
    }

    /** The status of each response, or 0 to pass calls on. */
    public volatile int status;

    public volatile UnaryOperator<String> edit = body -> body;
    public final Set<String> paths = ConcurrentHashMap.newKeySet();
    private final int nodePort;
    private final HttpServer server;

    public Relay(String nodeUrl) throws IOException {
        nodePort = URI.create(nodeUrl).getPort();
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0, "/", this::serve);
        server.start();
    }

    public String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    private void serve(HttpExchange call) throws IOException {
        try (call) {
            paths.add(call.getRequestURI().getPath());
            String request = new String(call.getRequestBody().readAllBytes(), UTF_8);
            String tags = "Weir-Rules: "
                    + call.getRequestHeaders()
                            .getOrDefault("Weir-Rules", List.of("0"))
                            .getFirst();
            int fault = status;
            Http response = fault != 0
                    ? new Http(fault, null, "{\"detail\":\"the relay refuses the call\"}")
                    : Http.send(nodePort, call.getRequestMethod() + " " + call.getRequestURI(), request, tags);
            byte[] body = edit.apply(response.body()).getBytes(UTF_8);
            call.sendResponseHeaders(response.status(), body.length);
            call.getResponseBody().write(body);
        }
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
