package io.weir.client;

import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Hits that were taken as an estimate. Closing it settles the last cost that was set, and releases its permits. Without
 * a cost, the estimate stays counted.
 *
 * <pre>{@code
 * try (Reservation reservation = weir.reserve(Check.of(Map.of("user", name)).hits(1000))) {
 *     reservation.setCost(model.answer(question).tokens());
 * }
 * }</pre>
 *
 * <p>A settlement counts once. It is kept until a node responds, and its failure goes to {@link
 * Weir.Builder#onError}. If no node has answered the reservation, a cost that is set is still counted.
 */
public final class Reservation implements AutoCloseable {
    private final Permit permit;
    private final List<Account> accounts;

    /** The client's reservations that have a cost and are not closed. It settles them when it is closed itself. */
    private final Set<Reservation> unsettled;

    private volatile boolean closed;

    Reservation(Permit permit, List<Account> accounts, Set<Reservation> unsettled) {
        this.permit = permit;
        this.accounts = accounts;
        this.unsettled = unsettled;
    }

    /** Returns the verdict that has allowed the request. */
    public Verdict verdict() {
        return permit.verdict();
    }

    /** Returns the places that the request holds in concurrency limits. */
    public Permit permit() {
        return permit;
    }

    /** Sets what the request has cost so far. After {@link #close()}, that corrects the settlement. */
    public void setCost(long hits) {
        setCost(Map.of("", hits));
    }

    /**
     * Sets a cost for each cost attribute, such as {@code Map.of("input", 1200, "output", 300)}. The name "" stands for
     * the hits, and "*" for all other attributes. A cost that is left out stays as it was reserved.
     */
    public void setCost(Map<String, ? extends Number> costs) {
        Costs valid = Costs.of(costs);
        accounts.forEach(account -> account.set(valid));
        unsettled.add(this);
        if (closed) {
            close(false);
        }
    }

    /**
     * Returns the reservation of some of the checks, counted as by {@link List#subList}, so that they can have a cost of
     * their own. All parts share the verdict and the permit.
     */
    public Reservation part(int from, int to) {
        return new Reservation(permit, accounts.subList(from, to), unsettled);
    }

    /** Gives everything back, and closes the reservation. */
    public void cancel() {
        setCost(0);
        close();
    }

    /** Settles the cost and releases the permits. It waits for one attempt of each. */
    @Override
    public void close() {
        close(true);
    }

    void close(boolean mayWait) {
        closed = true;
        unsettled.remove(this);
        accounts.forEach(account -> account.settle(mayWait));
        permit.release(mayWait);
    }
}
