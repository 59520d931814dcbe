package io.weir.client;

import static java.util.Objects.requireNonNull;

import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The cost of one reserved check. Its first cost is a settlement, and each later one corrects the one before. */
final class Account {
    /** The time in which further changes of a settled cost are collected. */
    private static final double CORRECTION_DELAY = 0.25;

    private final Cluster cluster;
    private final boolean noLimitApplies;
    private final @Nullable LocalAdmission admission;

    /** The delay of a first settlement whose caller may wait. */
    private final double firstDelay;

    /** The check that gets a reservation, if the request was served without one. */
    private final String check;

    private volatile @Nullable Costs wanted;

    /**
     * Is set while a job sends a cost. Only that job uses the fields below. It stays set if the job gives up, since a
     * correction has to know what was counted.
     */
    private final AtomicBoolean busy = new AtomicBoolean();

    private String token;
    private int revision;
    private @Nullable Costs counted;

    /** The last cost that was sent, even if a node has refused it. */
    private volatile @Nullable Costs tried;

    /** The call that is being retried. */
    private @Nullable Call call;

    Account(Cluster cluster, String domain, Check check, Verdict verdict) {
        this.cluster = cluster;
        noLimitApplies = verdict.isAnswered() && verdict.limits().isEmpty();
        admission = verdict.admission;
        firstDelay = Returns.delayAfter(verdict, true);
        token = verdict.reservation;
        boolean needsCheck = token.isEmpty() && !noLimitApplies && admission == null;
        this.check = needsCheck ? "{\"peek\":true,\"reserve\":true," + check.fields(domain) + "}" : "";
    }

    void set(Costs costs) {
        wanted = costs;
    }

    /** Has the cost that was set counted. */
    void settle(boolean mayWait) {
        Costs costs = wanted;
        if (costs == null || noLimitApplies || costs.equals(tried)) {
            return;
        } else if (admission != null) {
            admission.settle(costs);
            return;
        }
        boolean wasBusy = busy.getAndSet(true);
        if (!wasBusy) {
            double delay = revision > 0 ? CORRECTION_DELAY : mayWait ? firstDelay : Returns.SOON;
            int size = Call.sizeOf(check) + 3 * token.length(); // both bodies of the call repeat the token
            cluster.background.deliver("a cost was not settled", delay, size, this::attempt);
        }
    }

    private void attempt() {
        try {
            send();
        } catch (WeirException e) {
            if (e.kind() != WeirException.Kind.BAD_REQUEST) {
                throw e;
            }
            cluster.background.warn("a cost was not settled: " + e.getMessage());
        }
        call = null;
        busy.set(false);
        settle(false); // the cost may have changed meanwhile
    }

    private void send() {
        if (call == null) {
            Costs costs = requireNonNull(wanted);
            tried = costs;
            if (token.isEmpty() && !costs.equals(Costs.NOTHING)) {
                token = reserveNothing();
            }
            if (token.isEmpty()) {
                return;
            }
            String correction =
                    counted == null ? "" : ",\"revision\":" + revision + ",\"previous\":{" + counted.fields() + "}";
            call = Returns.settlement(token, costs, correction);
        }
        cluster.call(call);
        counted = tried;
        revision++;
    }

    /** Returns a reservation for a request that was served without one. It has taken no hits. */
    private String reserveNothing() {
        return cluster.call(Call.idempotent("POST /v1/check", "allowed", check)).text("reservation");
    }
}
