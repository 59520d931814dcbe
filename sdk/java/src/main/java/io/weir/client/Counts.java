package io.weir.client;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The counts and permits of the mode "local". The lock of {@link Local} guards it. */
final class Counts {
    /** The least ttl of a permit that the client gives. A denial shows only a part of a limit's ttl. */
    private static final double LEAST_TTL = 1;

    /** Those that nodes gave are apart from those of other keys, which therefore cannot evict them. */
    private final Table<List<Count>> told = new Table<>(Counts::pressure);

    private final Table<List<Count>> assumed = new Table<>(Counts::pressure);
    private final Table<Count.Held> permits = new Table<>(permit -> permit.expires > Time.now() ? 1 : 0);

    /** Takes over the statuses of a policy's limits from a verdict. */
    void learn(KnownPolicy policy, Check check, List<LimitStatus> statuses, double asked, double now) {
        String id = policy.keyId(check);
        List<Count> counts = find(id, policy);
        counts = counts == null ? unused(policy) : counts;
        assumed.remove(id);
        told.put(id, counts);
        for (int i = 0; i < statuses.size(); i++) {
            LimitStatus status = statuses.get(i);
            KnownLimit limit = policy.limits.get(i);
            counts.get(i).learn(status, limit.cost(check), asked, now);
            if (check.limit != null && check.limit.firstHit()) {
                counts.get(i).leaveGrid();
            }
            if (limit.isConcurrency()) {
                limit.ttl = Math.max(limit.ttl, status.reset);
            }
            if (!status.permit.isEmpty()) {
                permits.put(status.permit, counts.get(i).hold(limit.cost(check), status.reset, now));
            }
        }
    }

    /** Reports whether a node has given a count for a check's own key. */
    boolean isTold(KnownPolicy policy, Check check) {
        return !policy.key.isEmpty() && told.get(policy.keyId(check)) != null;
    }

    List<Charge> charges(List<KnownPolicy> policies, Check check) {
        List<Charge> charges = new ArrayList<>();
        for (KnownPolicy policy : policies) {
            if (policy.limits.isEmpty()) {
                continue;
            }
            String id = policy.keyId(check);
            List<Count> counts = find(id, policy);
            if (counts == null) {
                counts = unused(policy);
                assumed.put(id, counts);
            }
            for (int i = 0; i < counts.size(); i++) {
                KnownLimit limit = policy.limits.get(i);
                if (check.limit != null || counts.get(i).toldAt == 0) {
                    counts.get(i).renumber(limit.algorithm, limit.limit, limit.window); // the newest numbers decide
                }
                charges.add(new Charge(policy, limit, counts.get(i)));
            }
        }
        return charges;
    }

    /** Counts a request that the client admits by itself, and returns its permit or an empty string. */
    String take(Charge charge, double cost, double now) {
        if (!charge.limit().isConcurrency() || cost == 0) {
            charge.count().take(cost, now);
            return "";
        }
        String token = "local:" + Request.newId();
        permits.put(token, charge.count().hold(cost, Math.max(charge.limit().ttl, LEAST_TTL), now));
        return token;
    }

    void forget(KnownPolicy policy, Check check) {
        told.remove(policy.keyId(check));
        assumed.remove(policy.keyId(check));
    }

    void release(String token) {
        Count.Held permit = permits.remove(token);
        if (permit != null) {
            permit.count.release(permit);
        }
    }

    /** Counts a permit for another ttl and returns that, or 0 if it is no longer held. */
    double renew(String token, double now) {
        Count.Held permit = permits.get(token);
        if (permit == null || permit.expires <= now) {
            return 0;
        }
        permit.expires = now + permit.ttl;
        return permit.ttl;
    }

    /** Returns the counts of a key, if it has one for each limit of its policy. */
    private @Nullable List<Count> find(String id, KnownPolicy policy) {
        List<Count> counts = told.get(id);
        if (counts == null || counts.size() != policy.limits.size()) {
            counts = assumed.get(id);
        }
        return counts != null && counts.size() == policy.limits.size() ? counts : null;
    }

    private static List<Count> unused(KnownPolicy policy) {
        return policy.limits.stream().map(limit -> new Count()).toList();
    }

    private static double pressure(List<Count> counts) {
        return counts.stream()
                .mapToDouble(count -> count.pressure(Time.now()))
                .max()
                .orElse(0);
    }
}
