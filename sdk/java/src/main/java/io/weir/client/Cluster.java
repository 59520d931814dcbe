package io.weir.client;

import static java.util.Objects.requireNonNull;

import io.weir.client.WeirException.Kind;
import io.weir.client.internal.Json;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The nodes of a client, in the order in which calls try them. Without any, every call is allowed. */
final class Cluster {
    /** After so many timeouts in a row, a node is skipped for a second even if it answers probes. */
    private static final int MAX_TIMEOUTS = 3;

    /** After so many probes without an answer, calls try the node again. */
    private static final int MAX_PROBES = 30;

    /** How long the client stays at a node before it probes those that it ranks higher. */
    private static final double REBALANCE_TIME = 10;

    private static final Comparator<Node> BY_RANK = Comparator.comparingDouble(node -> node.rank);

    /** The degraded reasons that another node may not have. */
    private static final Set<String> CUT_OFF = Set.of("unleased", "replica", "own_right", "open", "closed");

    private static final Pattern KEY = Pattern.compile("[!-~]{0,16384}");

    /** One try of {@link #retry}. */
    interface Try<T> {
        T run() throws InterruptedException;
    }

    final Background background;
    final double timeout;

    /** Bounds the attempts that stay open after their deadline. Each has a thread and a socket. */
    final Semaphore lateListeners = new Semaphore(256);

    /** The tag of the rules that a node has given, or 0. Each call names it. */
    volatile long rulesTag;

    private final AtomicReference<List<Node>> nodes;
    private final List<Name> names;

    /** The nodes that have left their names, each with the time until which a call may still begin there. */
    private final Map<Node, Double> retired = new ConcurrentHashMap<>();

    private volatile double failedAt;
    private final Supplier<String> key;
    private volatile String validKey = "";
    private volatile double nextDetour;
    private volatile double nextRebalance;
    private final AtomicBoolean rebalancing = new AtomicBoolean();
    private volatile boolean closed;

    Cluster(List<Node> nodes, double timeout, Supplier<String> key, Background background) {
        this.nodes = new AtomicReference<>(nodes);
        this.timeout = timeout;
        this.key = key;
        this.background = background;
        names = nodes.stream()
                .filter(Node::hasName)
                .map(node -> new Name(this, node))
                .toList();
    }

    /** Returns a key without surrounding space, or throws if it does not fit a header. */
    static String checkedKey(String key) {
        if (!KEY.matcher(key.strip()).matches()) {
            throw new IllegalArgumentException("the key is not one word of ASCII");
        }
        return key.strip();
    }

    List<Node> nodes() {
        return requireNonNull(nodes.get());
    }

    /** Replaces the nodes of a name. Those that stay keep their places, and new ones take that of the first to leave. */
    void replace(List<Node> earlier, List<Node> current) {
        List<Node> gone =
                earlier.stream().filter(node -> !current.contains(node)).toList();
        List<Node> added = current.stream()
                .filter(node -> !earlier.contains(node))
                .sorted(BY_RANK)
                .toList();
        gone.forEach(node -> retired.put(node, Time.now() + 2 * timeout));
        nodes.updateAndGet(order -> Stream.concat(
                        order.stream().flatMap(node -> gone.contains(node) ? added.stream() : Stream.of(node)),
                        added.stream())
                .distinct()
                .toList());
    }

    Json call(Call call) {
        return call(call, Time.now() + timeout);
    }

    /** Tries each node once. */
    Json call(Call call, double deadline) {
        if (closed) {
            throw new WeirException(Kind.UNAVAILABLE, "the client is closed");
        } else if (nodes().isEmpty()) {
            return call.unlimitedAnswer();
        }
        names.forEach(name -> name.refresh(failedAt));
        names.forEach(Name::await);
        double asked = Time.now();
        if (asked >= nextRebalance && !names.isEmpty() && rebalancing.compareAndSet(false, true)) {
            nextRebalance = asked + REBALANCE_TIME;
            background.execute(this::rebalance);
        }
        String current = currentKey();
        // Renewing a token must not count as a node's timeout.
        return new Failover(this, call, current, deadline + Time.now() - asked).run();
    }

    /** Repeats a call that has its effect only once. An interrupt ends the retries, and stays set. */
    Json persist(Call call) {
        try {
            return retry(() -> call(call), Double.POSITIVE_INFINITY);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new WeirException(Kind.UNAVAILABLE, "no node answered before the thread was interrupted");
        }
    }

    /** Makes tries while no node answers, until the deadline or the end of the {@link Backoff}. */
    <T> T retry(Try<T> attempt, double deadline) throws InterruptedException {
        Backoff backoff = new Backoff(deadline);
        while (true) {
            try {
                return attempt.run();
            } catch (WeirException e) {
                double delay = backoff.delayAfter(e);
                if (delay == 0 || closed) {
                    throw e;
                }
                Time.sleep(delay);
            }
        }
    }

    /** Makes the next calls avoid a node that has failed. */
    void blame(Node node, boolean timedOut) {
        failedAt = Time.now();
        demote(node);
        int timeouts = node.timeouts.updateAndGet(count -> timedOut ? count + 1 : 0);
        if (timeouts >= MAX_TIMEOUTS) {
            node.skippedUntil = Math.max(node.skippedUntil, Time.now() + 1);
        }
        boolean startsProbe = timedOut && node.probing.compareAndSet(false, true);
        if (startsProbe) {
            background.execute(() -> probe(node));
        }
    }

    /** Avoids a node whose answer shows that it is overloaded or cut off. */
    void observe(Node node, Json answer) {
        for (Json item : CheckCall.itemsOf(answer)) {
            if (item.has("error") && NodeError.isOverload(item.object("error"))) {
                node.startPause();
                demote(node);
            } else if (CUT_OFF.contains(item.text("degraded_reason")) && Time.now() >= nextDetour) {
                nextDetour = Time.now() + 1;
                demote(node);
            }
        }
    }

    /** Closes expired connections now, and then once a second. */
    void sweep() {
        nodes().forEach(Node::closeExpired);
        retired.keySet().forEach(Node::closeExpired);
        retired.entrySet()
                .removeIf(node -> Time.now() > node.getValue() && node.getKey().isUnused());
        var _ = background.after(1, this::sweep);
    }

    void close() {
        closed = true;
        nodes().forEach(Node::close);
        retired.keySet().forEach(Node::close);
    }

    private String currentKey() {
        try {
            String current = key.get();
            if (!current.equals(validKey)) {
                current = checkedKey(current);
                validKey = current;
            }
            return current;
        } catch (RuntimeException e) {
            throw new WeirException(Kind.REFUSED, "getting the key has failed: " + e);
        }
    }

    /** Moves to the best address of the preferred node's name that passes a probe. The order of URLs is the user's. */
    private void rebalance() {
        try {
            Node current = nodes().get(0);
            nodes().stream()
                    .filter(node -> node.address != null && node.url.equals(current.url))
                    .filter(node -> node.rank < current.rank && Time.now() >= node.heldUntil)
                    .sorted(BY_RANK)
                    .filter(this::takesClients)
                    .findFirst()
                    .ifPresent(this::moveTo);
        } finally {
            rebalancing.set(false);
        }
    }

    /** Reports whether a node is ready, and neither overloaded nor cut off. */
    private boolean takesClients(Node node) {
        try {
            Reply reply = ask(node, "GET /readyz?rebalance", Time.now() + timeout);
            return reply != null && reply.status() == 200 && reply.body().startsWith("ready");
        } catch (IOException e) {
            return false;
        }
    }

    private void moveTo(Node node) {
        node.startHold();
        nodes.updateAndGet(order -> order.stream()
                .sorted(Comparator.comparing(other -> other != node))
                .toList());
    }

    private void demote(Node node) {
        nextRebalance = Time.now() + REBALANCE_TIME;
        nodes.updateAndGet(order -> order.stream()
                .sorted(Comparator.comparing(other -> other == node))
                .toList());
    }

    /** Keeps calls away from a node from the first probe that it does not answer until the first that it does. */
    private void probe(Node node) {
        boolean silent = isSilent(node, Time.now() + timeout / 2);
        for (int probes = 1; silent && probes < MAX_PROBES; probes++) {
            double until = Time.now() + Math.max(timeout, 1);
            node.skippedUntil = until + 1;
            silent = isSilent(node, until);
            node.skippedUntil = silent ? node.skippedUntil : 0;
        }
        node.probing.set(false);
    }

    /** A node that refuses the connection is not silent: calls lose no time at it. */
    private static boolean isSilent(Node node, double until) {
        try {
            return ask(node, "GET /healthz", until) == null;
        } catch (IOException e) {
            return e instanceof SocketTimeoutException || Time.now() >= until;
        }
    }

    /** Sends a probe on a connection of its own. It returns null if the response is late. */
    private static @Nullable Reply ask(Node node, String route, double until) throws IOException {
        Connection connection = node.connect(until);
        try {
            connection.write(node.request(route, "", 0, ""));
            return connection.read(until);
        } finally {
            node.discard(connection);
        }
    }
}
