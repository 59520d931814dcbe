package io.weir.client;

import static java.util.Objects.requireNonNull;

import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The cost of one reserved check. Its first cost is a settlement, and each later one corrects the one before. */
final class Account {
    /** The time in which further changes of a settled cost are collected. */
    private static final double CORRECTION_DELAY = 0.25;

    private final Cluster cluster;
    private final String domain;
    private final Check check;
    private final Verdict verdict;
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
        this.domain = domain;
        this.check = check;
        this.verdict = verdict;
        token = verdict.reservation;
    }

    void set(Costs costs) {
        wanted = costs;
    }

    /** Has the cost that was set counted. */
    void settle(boolean mayWait) {
        Costs costs = wanted;
        boolean noLimitApplies = verdict.isAnswered() && verdict.limits().isEmpty();
        if (costs == null || noLimitApplies || costs.equals(tried)) {
            return;
        } else if (verdict.admission != null) {
            verdict.admission.settle(costs);
            return;
        }
        boolean wasBusy = busy.getAndSet(true);
        if (!wasBusy) {
            double delay = revision > 0 ? CORRECTION_DELAY : Returns.delayAfter(verdict, mayWait);
            cluster.background.deliver("a cost was not settled", delay, this::attempt);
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
        String body = "{\"peek\":true,\"reserve\":true," + check.fields(domain) + "}";
        return cluster.call(Call.idempotent("POST /v1/check", "allowed", body)).text("reservation");
    }
}
