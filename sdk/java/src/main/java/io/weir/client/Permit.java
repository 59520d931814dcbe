package io.weir.client;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * An allowed request, with the places that it holds in concurrency limits. They are renewed until it is closed.
 *
 * <pre>{@code
 * try (Permit permit = weir.permit(Check.of(Map.of("job", "export")))) {
 *     export();
 * }
 * }</pre>
 */
public final class Permit implements AutoCloseable {
    /** One for each check. */
    final List<Verdict> verdicts;

    final CompletableFuture<Boolean> lost = new CompletableFuture<>();
    private final Verdict verdict;
    private final Permits permits;
    private final AtomicBoolean closed = new AtomicBoolean();

    Permit(Permits permits, List<Verdict> verdicts) {
        this.permits = permits;
        this.verdicts = verdicts;
        this.verdict = Verdict.merge(verdicts);
    }

    /** Returns the verdict that has allowed the request. */
    public Verdict verdict() {
        return verdict;
    }

    /** Returns whether a renewal has failed for a whole ttl, so that others may have these places. */
    public boolean isLost() {
        return lost.isDone();
    }

    /** Runs an action on one of the client's threads when the permit is lost, or at once if it is lost already. */
    public void onLost(Runnable action) {
        var _ = lost.thenRun(action);
    }

    /** Gives the places back. It waits for one attempt. Further ones follow in the background for 15 s. */
    @Override
    public void close() {
        release(true);
    }

    void release(boolean mayWait) {
        boolean wasClosed = closed.getAndSet(true);
        if (!wasClosed) {
            verdicts.forEach(own -> permits.release(own, mayWait));
        }
    }
}
