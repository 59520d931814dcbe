package io.weir.client;

import static java.util.Objects.requireNonNull;

import io.weir.client.WeirException.Kind;
import io.weir.client.internal.Json;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/**
 * The attempts of one call. The call moves on if its node fails, or answers nothing at all for most of the time. In the
 * second case the attempt stays open, so at most two are. The first allow decides, and a denial or a refusal of the
 * repeat waits for the earlier attempt. docs/internals/writing-a-client.md has the rules.
 */
final class Failover {
    /** The part of the remaining time for which a node may be silent before the call moves on. */
    private static final double SILENT_SHARE = 0.6;

    /** The idle time after which a connection is tested before it gets a call that cannot be repeated. */
    private static final double TRUSTED_IDLE_TIME = 1;

    private final Cluster cluster;
    private final Call call;
    private final String key;
    private final double began = Time.now();
    private final double deadline;
    private final Deque<Node> untried;

    /** The earlier attempt comes first. */
    private final List<Attempt> open = new ArrayList<>(2);

    /** The nodes at which the call holds one of {@link Node#calls}. */
    private final List<Node> entered = new ArrayList<>(2);

    private final List<String> failures = new ArrayList<>();
    private @Nullable Json deniedRepeat;
    private @Nullable WeirException refusal;

    Failover(Cluster cluster, Call call, String key, double deadline) {
        this.cluster = cluster;
        this.call = call;
        this.key = key;
        this.deadline = deadline;
        untried = new ArrayDeque<>(cluster.nodes());
        untried.removeAll(call.answeredBy);
    }

    Json run() {
        try {
            Json answer = null;
            while (answer == null && !(untried.isEmpty() && open.isEmpty())) {
                answer = step();
            }
            answer = answer == null ? deniedRepeat : answer;
            if (answer != null) {
                return answer;
            }
        } finally {
            open.forEach(this::leaveOpen);
            entered.forEach(node -> node.calls.release());
        }
        if (refusal != null) {
            throw refusal;
        }
        Collections.sort(failures);
        String advice = Name.cacheAdvice(cluster.nodes());
        throw new WeirException(Kind.UNAVAILABLE, "no node answered: " + String.join("; ", failures) + advice);
    }

    /** Ends an attempt, begins one, or waits. It returns the call's answer once that has come. */
    private @Nullable Json step() {
        for (Attempt attempt : open) {
            if (attempt.reply.isDone()) {
                return end(attempt);
            }
        }
        if (open.isEmpty() || (mayRepeat() && Time.now() >= open.getFirst().moveOnAt)) {
            begin(untried.remove());
        } else if (Time.now() >= deadline) {
            Attempt attempt = open.removeFirst();
            leaveOpen(attempt);
            failed(attempt, "timed out", true);
        } else {
            CompletableFuture<?> any = CompletableFuture.anyOf(open.getFirst().reply, open.getLast().reply);
            await(any, mayRepeat() ? open.getFirst().moveOnAt : deadline);
        }
        return null;
    }

    private boolean mayRepeat() {
        boolean silent = open.size() == 1 && open.getFirst().node.heard <= open.getFirst().began;
        return silent && !untried.isEmpty() && call.isRepeatable();
    }

    private void await(Future<?> future, double until) {
        call.onSlow();
        Time.await(future, until);
    }

    private void leaveOpen(Attempt attempt) {
        if (call.wantsLateAnswer()) {
            call.leftOpen.add(attempt);
        }
        call.sent = true;
        call.unanswered = true;
    }

    private void begin(Node node) {
        double now = Time.now();
        double pause = node.pausedUntil - now;
        if (now >= deadline || now < node.skippedUntil || pause > (deadline - now) / 2) {
            failures.add(node.url + ": skipped after timeouts or overload");
            return;
        } else if (pause > 0) {
            await(new CompletableFuture<>(), node.pausedUntil + Time.jittered(0.0125));
            now = Time.now();
        }
        boolean isLast = untried.isEmpty() && open.isEmpty();
        double moveOnAt = isLast ? deadline : now + SILENT_SHARE * (deadline - now);
        boolean hasRoom = entered.contains(node) || enter(node, moveOnAt);
        if (!hasRoom) {
            failures.add(node.url + ": too many calls are open");
            return;
        }
        Connection idle = idleConnection(node);
        Connection connection = idle == null ? connect(node, moveOnAt) : idle;
        if (connection == null) {
            return;
        }
        boolean mayHaveCounted = call.unanswered || !open.isEmpty();
        call.sent |= mayHaveCounted;
        String body = call.body(mayHaveCounted ? Math.max(Time.now() - began, 0.001) : 0);
        Attempt attempt = new Attempt(node, connection, idle != null, moveOnAt);
        open.add(attempt);
        attempt.start(cluster, call, node.request(call.route, key, cluster.rulesTag, body), deadline, open.size() == 1);
    }

    private boolean enter(Node node, double until) {
        if (node.calls.availablePermits() == 0 || node.calls.hasQueuedThreads()) {
            call.onSlow();
        }
        boolean acquired = Time.acquire(node.calls, until);
        if (acquired) {
            entered.add(node);
        }
        return acquired;
    }

    private @Nullable Connection idleConnection(Node node) {
        Connection idle = node.take();
        if (idle == null || call.isRepeatable() || Time.now() - idle.idleSince < TRUSTED_IDLE_TIME || !idle.isStale()) {
            return idle;
        }
        node.discard(idle);
        node.closeIdle();
        return null;
    }

    /** Returns null if the node cannot be reached in time. */
    private @Nullable Connection connect(Node node, double until) {
        CompletableFuture<Connection> connected = new CompletableFuture<>();
        cluster.background.execute(() -> {
            try {
                Connection connection = node.connect(until);
                boolean awaited = connected.complete(connection);
                if (!awaited) {
                    node.keep(connection);
                }
            } catch (IOException e) {
                connected.completeExceptionally(e);
            }
        });
        await(connected, until);
        connected.completeExceptionally(new SocketTimeoutException("connecting timed out"));
        try {
            return connected.join();
        } catch (CompletionException e) {
            blame(node, String.valueOf(e.getCause()), e.getCause() instanceof SocketTimeoutException);
            return null;
        }
    }

    /** Takes up the outcome of an attempt, and returns the call's answer if that has come. */
    private @Nullable Json end(Attempt attempt) {
        boolean isRepeat = open.indexOf(attempt) > 0;
        open.remove(attempt);
        Json answer;
        try {
            answer = call.read(attempt.reply.join());
        } catch (CompletionException e) {
            broke(attempt, requireNonNull(e.getCause()));
            return null;
        } catch (WeirException e) {
            refused(attempt, e);
            return null;
        }
        call.answeredBy.add(attempt.node);
        cluster.observe(attempt.node, answer);
        if (isRepeat) {
            cluster.blame(open.getFirst().node, true);
            if (call.awaitsEarlier(answer)) {
                deniedRepeat = answer;
                untried.clear();
                return null;
            }
        }
        return deniedRepeat == null ? answer : call.combine(answer, deniedRepeat);
    }

    /** Goes on after an attempt has brought no response. */
    private void broke(Attempt attempt, Throwable cause) {
        call.sent = true;
        call.unanswered = true;
        boolean timedOut = cause instanceof SocketTimeoutException || Time.now() >= deadline;
        boolean mayBeStale = attempt.mayBeClosed && !timedOut && !(cause instanceof ProtocolException);
        if (mayBeStale && call.isRepeatable() && deniedRepeat == null) {
            untried.addFirst(attempt.node);
        } else {
            failed(attempt, timedOut ? "timed out" : String.valueOf(cause.getMessage()), timedOut);
        }
    }

    /** Goes on after a response that is no answer. */
    private void refused(Attempt attempt, WeirException error) {
        Node node = attempt.node;
        if (!error.isTemporary()) {
            // No other node would accept the call, but an open attempt may still bring a verdict.
            refusal = error;
            untried.clear();
        } else if (error instanceof NodeError e && attempt.reply.join().status() == 503) {
            blame(node, e.getMessage(), false);
            if (!e.isOverload()) {
                node.closeIdle();
            }
            boolean othersHaveMovedOn = e.isOverload() && !node.startPause();
            if (othersHaveMovedOn) {
                untried.clear(); // otherwise the load would multiply
            }
        } else {
            call.sent = true;
            call.unanswered = true;
            failed(attempt, error.getMessage(), false);
        }
    }

    /** Records the failure of an attempt that may have had its effect. */
    private void failed(Attempt attempt, String why, boolean timedOut) {
        blame(attempt.node, why, timedOut);
        attempt.node.closeIdle(); // a balancer may lead a new connection to another node
        if (!call.isRepeatable()) {
            throw new WeirException(
                    Kind.UNKNOWN_OUTCOME,
                    "the call may have arrived and is not repeated: " + attempt.node.url + ": " + why);
        }
    }

    private void blame(Node node, String why, boolean timedOut) {
        failures.add(node.url + ": " + why);
        cluster.blame(node, timedOut);
    }
}
