package io.weir.client;

import io.weir.client.internal.Json;
import java.util.List;
import java.util.Set;

/** Gives permits, reservations and turns back to the nodes. Each call is retried in the background. */
record Returns(Cluster cluster) {
    /** The delay of a first attempt that the caller does not wait for. */
    static final double SOON = 1e-9;

    /** The degraded reasons that do not show that nodes are failing. */
    private static final Set<String> HEALTHY = Set.of("", "cold", "region");

    /** Returns the delay for {@link Background#retry}. A caller waits only if nodes were healthy at its verdict. */
    static double delayAfter(Verdict verdict, boolean mayWait) {
        return mayWait && HEALTHY.contains(verdict.degradedReason()) ? 0 : SOON;
    }

    /** Returns a settlement. It may have further fields, each of which begins with a comma. */
    static Call settlement(String token, Costs costs, String further) {
        String fields = "{\"reservation\":" + Json.quote(token) + "," + costs.fields() + further;
        return Call.idempotent("POST /v1/settle", "", fields + "}");
    }

    void release(Verdict verdict, boolean mayWait) {
        List<String> permits = verdict.permits();
        if (!permits.isEmpty() && !verdict.isLocal()) {
            Call call = Call.idempotent("POST /v1/release", "", "{\"permits\":" + Json.quote(permits) + "}");
            Runnable attempt =
                    () -> releaseRest(call, permits.size() - cluster.call(call).number("released"));
            cluster.background.retry("a permit was not released", delayAfter(verdict, mayWait), attempt);
        }
    }

    /** Sends a release on to the next node if some permits were not freed. Another side of a split may count them. */
    private void releaseRest(Call call, double left) {
        if (left > 0 && !call.answeredBy.containsAll(cluster.nodes())) {
            cluster.background.retry("a permit was not released", SOON, () -> {
                try {
                    releaseRest(call, left - cluster.call(call).number("released"));
                } catch (WeirException e) {
                    // No further node responds, and the first one repeats the release by itself.
                }
            });
        }
    }

    /** Gives back the turn or the reservation of a verdict. */
    void cancel(Verdict verdict, boolean mayWait) {
        String token = verdict.turn.isEmpty() ? verdict.reservation : verdict.turn;
        if (!token.isEmpty() && !verdict.limits().isEmpty()) {
            send("a cost was not settled", delayAfter(verdict, mayWait), settlement(token, Costs.NOTHING, ""));
        }
    }

    /** Cancels a reservation that has got no answer by its id. */
    void cancel(Request reservation) {
        Call call = Call.idempotent("POST /v1/check", "allowed", "{\"refund\":true," + reservation.fields() + "}");
        send("a reservation without an answer was not cancelled", SOON, call);
    }

    private void send(String failure, double delay, Call call) {
        cluster.background.deliver(failure, delay, call.size(), () -> cluster.call(call));
    }
}
