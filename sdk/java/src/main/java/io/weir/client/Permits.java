package io.weir.client;

import io.weir.client.internal.Json;
import java.lang.ref.WeakReference;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/** Renews each permit after a third of its ttl, until it is released or its holder is garbage collected. */
final class Permits {
    private static final double LEAST_DELAY = 0.01;

    private final Cluster cluster;
    private final Returns returns;
    private final @Nullable Local local;

    /** The key is the first permit of each verdict. */
    private final Map<String, Renewal> renewals = new ConcurrentHashMap<>();

    Permits(Cluster cluster, Returns returns, @Nullable Local local) {
        this.cluster = cluster;
        this.returns = returns;
        this.local = local;
    }

    /** Starts to renew the permits of verdicts that have just arrived. */
    Permit hold(List<Verdict> verdicts) {
        Permit permit = new Permit(this, verdicts);
        for (Verdict verdict : verdicts) {
            if (!verdict.permits().isEmpty()) {
                new Renewal(permit, verdict).start();
            }
        }
        return permit;
    }

    /** Leaves the permits of a verdict to their ttl. */
    void stopRenewing(Verdict verdict) {
        for (String token : verdict.permits()) {
            Renewal renewal = renewals.remove(token);
            Future<?> next = renewal == null ? null : renewal.next;
            if (next != null) {
                next.cancel(false);
            }
        }
    }

    void release(Verdict verdict, boolean mayWait) {
        stopRenewing(verdict);
        if (local != null) {
            local.release(verdict.permits());
        }
        returns.release(verdict, mayWait);
    }

    /** Tells all holders, and releases their permits. */
    void close() {
        for (Renewal renewal : renewals.values()) {
            renewal.lose("the client is closed");
            release(renewal.verdict, false);
        }
    }

    private final class Renewal implements Runnable {
        private final WeakReference<Permit> holder;
        private final Verdict verdict;
        private final List<String> tokens;
        private double expires;
        private String failure = "it has expired";
        private volatile @Nullable Future<?> next;

        Renewal(Permit holder, Verdict verdict) {
            this.holder = new WeakReference<>(holder);
            this.verdict = verdict;
            this.tokens = verdict.permits();
        }

        void start() {
            // Each permit is the newest of its limit, so the limit is whole again when it expires.
            double ttl = verdict.limits().stream()
                    .filter(s -> !s.permit.isEmpty())
                    .mapToDouble(s -> s.reset)
                    .min()
                    .orElse(0);
            expires = Time.now() + ttl;
            renewals.put(tokens.get(0), this);
            schedule(ttl / 3);
        }

        @Override
        public void run() {
            double asked = Time.now();
            if (holder.get() == null) {
                stopRenewing(verdict);
                return;
            } else if (asked >= expires) {
                lose(failure);
                return;
            }
            double ttl = local == null ? 0 : local.renew(tokens);
            try {
                if (!verdict.isLocal()) {
                    Call call = Call.idempotent("POST /v1/renew", "ttl", "{\"permits\":" + Json.quote(tokens) + "}");
                    ttl = cluster.call(call, Math.min(asked + cluster.timeout, expires))
                            .number("ttl");
                }
            } catch (WeirException e) {
                failure = e.getMessage();
                schedule(Math.min((expires - Time.now()) / 4, 1));
                return;
            }
            if (ttl <= 0) {
                lose("it has expired, or its node has lost it");
                return;
            }
            expires = asked + ttl;
            schedule(ttl / 3);
        }

        private void schedule(double delay) {
            if (renewals.containsKey(tokens.get(0))) {
                next = cluster.background.after(Math.max(delay, LEAST_DELAY), this);
            }
        }

        /** Tells the holder, unless it has released the permits meanwhile. */
        void lose(String why) {
            boolean wasHeld = renewals.remove(tokens.get(0), this);
            Permit permit = holder.get();
            if (wasHeld && permit != null) {
                cluster.background.warn("a permit was lost, so others may have its place: " + why);
                permit.lost.complete(true);
            }
        }
    }
}
