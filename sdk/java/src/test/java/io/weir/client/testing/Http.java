package io.weir.client.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** A response to a request that was sent byte for byte. The JDK's client would mend or refuse many of them. */
public record Http(int status, Map<String, String> headers, String body) {
    public static Http get(int port, String target, String... headers) throws IOException {
        return send(port, "GET " + target, "", headers);
    }

    public static Http send(int port, String route, String body, String... headers) throws IOException {
        try (Socket socket = open(port, route, body, headers)) {
            String[] parts = new String(socket.getInputStream().readAllBytes(), UTF_8).split("\r\n\r\n", 2);
            if (parts.length < 2) {
                throw new EOFException("no response to " + route);
            }
            Map<String, String> fields = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
            parts[0].lines().skip(1).map(line -> line.split(": ?", 2)).forEach(field -> fields.put(field[0], field[1]));
            return new Http(Integer.parseInt(parts[0].substring(9, 12)), fields, parts[1]);
        }
    }

    /** Sends a request of HTTP/1.0, so that the response has no chunks. */
    public static Socket open(int port, String route, String body, String... headers) throws IOException {
        StringBuilder request = new StringBuilder(route + " HTTP/1.0\r\nContent-Length: " + body.length() + "\r\n");
        Stream.of(headers).forEach(header -> request.append(header).append("\r\n"));
        request.append(request.indexOf("\nHost:") < 0 ? "Host: localhost\r\n\r\n" : "\r\n")
                .append(body);
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(60_000);
        socket.getOutputStream().write(request.toString().getBytes(UTF_8));
        return socket;
    }
}
