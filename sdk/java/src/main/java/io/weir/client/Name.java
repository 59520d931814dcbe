package io.weir.client;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.Security;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** The name in a node's URL. If it has several addresses, each is a node with its own health. */
final class Name {
    /** The time between two lookups while calls are made. */
    private static final double INTERVAL = 10;

    /** The same after a failure. */
    private static final double SOON = 1;

    /** The part of the timeout for which calls wait for a lookup, if they know no recent addresses. */
    private static final double WAIT_SHARE = 0.1;

    /** The same if the name is the only node, so that a call would have to look it up anyway. */
    private static final double ONLY_WAIT_SHARE = 0.5;

    private final Cluster cluster;
    private final Node given;
    private final Object starting = new Object();
    private volatile List<Node> nodes;
    private volatile double askedAt = Double.NEGATIVE_INFINITY;
    private volatile double awaitedUntil;
    private volatile CompletableFuture<Boolean> lookup = CompletableFuture.completedFuture(true);

    Name(Cluster cluster, Node given) {
        this.cluster = cluster;
        this.given = given;
        nodes = List.of(given);
    }

    /**
     * Returns what an error adds if the JVM may have cached old addresses of some nodes. That cache is shared by the
     * whole program, so the client does not change it.
     */
    static String cacheAdvice(List<Node> nodes) {
        boolean isSet = Security.getProperty("networkaddress.cache.ttl") != null
                || System.getProperty("sun.net.inetaddr.ttl") != null;
        return isSet || nodes.stream().noneMatch(Node::hasName)
                ? ""
                : " (if a name has new addresses, the JVM keeps the old ones for 30 s:"
                        + " set the security property networkaddress.cache.ttl to 1)";
    }

    /** Starts a lookup if one is due. It gets the time at which a node last failed. */
    void refresh(double failedAt) {
        if (isDue(failedAt)) {
            synchronized (starting) {
                start(failedAt);
            }
        }
    }

    private boolean isDue(double failedAt) {
        return Time.now() - askedAt >= (failedAt > askedAt ? SOON : INTERVAL);
    }

    private void start(double failedAt) {
        if (isDue(failedAt) && lookup.isDone()) {
            double now = Time.now();
            double share = cluster.nodes().size() == 1 ? ONLY_WAIT_SHARE : WAIT_SHARE;
            lookup = new CompletableFuture<>();
            awaitedUntil = now - askedAt > 2 * INTERVAL ? now + share * cluster.timeout : 0;
            askedAt = now; // it is set last, since other calls then read the fields above without the lock
            cluster.background.execute(this::lookUp);
        }
    }

    void await() {
        Time.await(lookup, awaitedUntil);
    }

    private void lookUp() {
        try {
            List<InetAddress> found = Stream.of(given.lookUp()).distinct().toList();
            List<Node> current = found.size() == 1
                    ? List.of(given)
                    : found.stream().map(this::nodeAt).toList();
            cluster.replace(nodes, current);
            nodes = current;
        } catch (UnknownHostException e) {
            // The last addresses stay. Without any, calls report the failure.
        } finally {
            lookup.complete(true);
        }
    }

    private Node nodeAt(InetAddress address) {
        return nodes.stream()
                .filter(node -> address.equals(node.address))
                .findAny()
                .orElseGet(() -> given.at(address));
    }
}
