package io.weir.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.internal.Addresses;
import io.weir.client.internal.Json;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.Deque;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** One address of the cluster, with its connections and its health. */
final class Node {
    private static final int MAX_IDLE = 64;

    /** Further calls wait for one of these to end. Each has a connection. */
    private static final int MAX_CALLS = 128;

    /** An older connection gets no call, since its name or its balancer may lead elsewhere by now. */
    private static final double MAX_AGE = 30;

    /** The mean time for which an overloaded node gets no call. */
    private static final double OVERLOAD_PAUSE = 0.1;

    /** The time between two moves of the client to this node. It doubles while the client keeps leaving the node. */
    private static final double FIRST_HOLD = 20;

    private static final double LONGEST_HOLD = 320;

    final String url;

    /** The client prefers the address of a name that has the lowest rank. */
    final double rank = ThreadLocalRandom.current().nextDouble();

    /** One of the several addresses of the URL's name. If it is null, each connection looks the name up. */
    final @Nullable InetAddress address;

    final Semaphore calls = new Semaphore(MAX_CALLS, true);

    /** How many calls in a row have timed out. */
    final AtomicInteger timeouts = new AtomicInteger();

    final AtomicBoolean probing = new AtomicBoolean();

    /** When it last answered a call. */
    volatile double heard;

    volatile double pausedUntil;
    volatile double skippedUntil;

    /** The client does not move to this node before then. */
    volatile double heldUntil;

    private volatile double hold;
    private final String authority;
    private final String host;
    private final int port;
    private final @Nullable Supplier<SSLContext> tls;
    private final Set<Connection> connections = ConcurrentHashMap.newKeySet();

    /** The connection that was used last comes first. */
    private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();

    private volatile boolean closed;

    Node(String url, @Nullable Supplier<SSLContext> tls, @Nullable InetAddress address) {
        Matcher parts = Pattern.compile("http(s?)://((?:([\\w.-]+)|\\[([\\da-fA-F:.]+)])(?::(\\d{1,5}))?)/?")
                .matcher(url);
        if (!parts.matches() || (parts.group(5) != null && Integer.parseInt(parts.group(5)) > 65535)) {
            throw new IllegalArgumentException(
                    Json.quote(url) + " is not the URL of a node: write one as http://127.0.0.1:7072");
        }
        boolean secure = !parts.group(1).isEmpty();
        this.url = url;
        this.tls = secure ? tls : null;
        this.address = address;
        authority = parts.group(2);
        host = Objects.requireNonNullElse(parts.group(3), parts.group(4));
        port = Integer.parseInt(Objects.requireNonNullElse(parts.group(5), secure ? "443" : "80"));
    }

    /** Returns a new node for another address of the same URL. */
    Node at(@Nullable InetAddress other) {
        return new Node(url, tls, other);
    }

    boolean hasName() {
        return Addresses.parse(host) == null;
    }

    InetAddress[] lookUp() throws UnknownHostException {
        return InetAddress.getAllByName(host);
    }

    boolean isUnused() {
        return connections.isEmpty() && calls.availablePermits() == MAX_CALLS && !probing.get();
    }

    /** Reports whether nobody else can read what is sent to the node. */
    boolean isConfidential() {
        InetAddress literal = Addresses.parse(host);
        return tls != null || host.equals("localhost") || (literal != null && literal.isLoopbackAddress());
    }

    /** Returns the bytes of a request. The key may be empty, and the tag 0. */
    byte[] request(String route, String key, long rulesTag, String body) {
        byte[] content = body.getBytes(UTF_8);
        String authorization = key.isEmpty() ? "" : "\r\nAuthorization: Bearer " + key;
        String rules = rulesTag == 0 ? "" : "\r\nWeir-Rules: " + rulesTag;
        byte[] head = (route + " HTTP/1.1\r\nHost: " + authority + authorization + rules
                        + "\r\nContent-Type: application/json\r\nContent-Length: " + content.length + "\r\n\r\n")
                .getBytes(ISO_8859_1);
        byte[] request = Arrays.copyOf(head, head.length + content.length);
        System.arraycopy(content, 0, request, head.length, content.length);
        return request;
    }

    /** Resolves the host and tries each of its addresses. A lookup has no timeout, so callers leave this to a worker. */
    Connection connect(double until) throws IOException {
        InetAddress[] addresses = address == null ? lookUp() : new InetAddress[] {address};
        for (int i = 0; ; i++) {
            Connection connection = new Connection(until);
            connections.add(connection);
            try {
                if (closed) {
                    throw new IOException("the client is closed");
                }
                double share = (until - Time.now()) / (addresses.length - i);
                connection.connect(new InetSocketAddress(addresses[i], port), Time.now() + share);
                if (tls != null) {
                    connection.startTls(contextOf(tls), host, until);
                }
                return connection;
            } catch (IOException e) {
                discard(connection);
                if (i == addresses.length - 1) {
                    throw e;
                }
            }
        }
    }

    private static SSLContext contextOf(Supplier<SSLContext> tls) throws IOException {
        try {
            return Objects.requireNonNull(tls.get());
        } catch (RuntimeException e) {
            throw new IOException("getting the SSLContext has failed: " + e, e);
        }
    }

    /** Returns an idle connection, if there is one. */
    @Nullable
    Connection take() {
        Connection connection = idle.pollFirst();
        // One that is about to expire could be closed during its call.
        if (connection != null && Time.now() > connection.expires - 1) {
            discard(connection);
            return null;
        }
        return connection;
    }

    void keep(Connection connection) {
        connection.idleSince = Time.now();
        connection.expires = connection.opened + MAX_AGE;
        if (connections.size() > MAX_IDLE && idle.size() >= MAX_IDLE) {
            discard(connection);
        } else {
            idle.addFirst(connection);
        }
    }

    void discard(Connection connection) {
        connections.remove(connection);
        connection.close();
    }

    void closeIdle() {
        for (Connection connection = idle.poll(); connection != null; connection = idle.poll()) {
            discard(connection);
        }
    }

    /** Closes the connections that are idle and too old, or are stuck beyond the deadline of their call. */
    void closeExpired() {
        for (Connection connection : connections) {
            if (Time.now() > connection.expires) {
                idle.remove(connection);
                discard(connection);
            }
        }
    }

    void close() {
        closed = true;
        connections.forEach(this::discard);
    }

    /** Records that the client has moved to this node. */
    void startHold() {
        double last = Time.now() > heldUntil + LONGEST_HOLD ? 0 : hold;
        hold = Math.clamp(2 * last, FIRST_HOLD, LONGEST_HOLD);
        heldUntil = Time.now() + hold;
    }

    /** Starts a pause after an overload, and returns false if one is running. */
    boolean startPause() {
        if (Time.now() < pausedUntil) {
            return false;
        }
        pausedUntil = Time.now() + Time.jittered(OVERLOAD_PAUSE);
        return true;
    }
}
