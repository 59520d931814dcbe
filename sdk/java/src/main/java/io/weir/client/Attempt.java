package io.weir.client;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * One request to one node. The caller's thread sends it and reads for a short time, which spares most calls a switch of
 * threads. A worker then takes over, so that the caller can also try another node.
 */
final class Attempt {
    /** How long the caller's thread reads. */
    private static final double OWN_READ_TIME = 0.025;

    /** A request of this size fits a socket's buffer, so that writing it does not block. */
    private static final int MAX_OWN_WRITE = 16 << 10;

    /** How long an answer is awaited after the deadline, if it is still of use. */
    private static final double LATE_TIME = 600;

    final Node node;

    /**
     * Whether the connection may break although the node works. The node may have closed one that was idle before, and
     * an interrupt closes that of a virtual thread. Only the caller's thread uses this field.
     */
    boolean mayBeClosed;

    final double began = Time.now();

    /** When the call may move on to another node. */
    final double moveOnAt;

    /** It fails with an {@link IOException}. */
    final CompletableFuture<Reply> reply = new CompletableFuture<>();

    private final Connection connection;

    Attempt(Node node, Connection connection, boolean reused, double moveOnAt) {
        this.node = node;
        this.connection = connection;
        this.mayBeClosed = reused;
        this.moveOnAt = moveOnAt;
    }

    /** Reports whether the calling thread may use a socket. An interrupt closes that of a virtual thread. */
    private static boolean mayUseSocket(Call call) {
        Thread thread = Thread.currentThread();
        return !thread.isVirtual() || (call.isRepeatable() && !thread.isInterrupted());
    }

    void start(Cluster cluster, Call call, byte[] request, double deadline, boolean onlyAttempt) {
        connection.expires = deadline;
        boolean ownThread = onlyAttempt && request.length <= MAX_OWN_WRITE && mayUseSocket(call);
        if (ownThread) {
            exchange(request, Math.min(began + OWN_READ_TIME, moveOnAt));
            mayBeClosed |= !mayUseSocket(call);
        }
        if (reply.isDone()) {
            return;
        }
        boolean listensLate = call.wantsLateAnswer() && cluster.lateListeners.tryAcquire();
        double until = listensLate ? deadline + LATE_TIME : deadline;
        connection.expires = until;
        cluster.background.execute(() -> {
            exchange(ownThread ? null : request, until);
            if (!reply.isDone()) {
                node.discard(connection);
                reply.completeExceptionally(new SocketTimeoutException("timed out"));
            }
            if (listensLate) {
                cluster.lateListeners.release();
            }
        });
    }

    /** Sends the request if there is one, and reads. It leaves the attempt open if the time ends. */
    private void exchange(byte @Nullable [] request, double until) {
        try {
            if (request != null) {
                connection.write(request);
            }
            Reply whole = connection.read(until);
            if (whole == null) {
                return;
            } else if (whole.keepsAlive()) {
                node.keep(connection);
            } else {
                node.discard(connection);
            }
            node.heard = Time.now();
            node.timeouts.set(0);
            reply.complete(whole);
        } catch (IOException e) {
            node.discard(connection);
            node.closeIdle(); // they are probably broken too
            reply.completeExceptionally(e);
        }
    }
}
