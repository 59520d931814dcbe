package io.weir.client;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** The counts and permits of the mode "local". The lock of {@link Local} guards it. */
final class Counts {
    /** The least ttl of a permit that the client gives. A denial shows only a part of a limit's ttl. */
    private static final double LEAST_TTL = 1;

    /** Those that nodes gave are apart from those of other keys, which therefore cannot evict them. */
    private final Table<Map<String, Count>> told = new Table<>(Counts::pressure);

    private final Table<Map<String, Count>> assumed = new Table<>(Counts::pressure);
    private final Table<Count.Held> permits = new Table<>(permit -> permit.expires > Time.now() ? 1 : 0);

    /** Takes over the statuses of a policy's limits from a verdict. */
    void learn(KnownPolicy policy, Check check, List<LimitStatus> statuses, double asked, double now) {
        if (statuses.isEmpty()) {
            return;
        }
        String id = policy.keyId(check);
        Map<String, Count> counts = find(id, policy);
        assumed.remove(id);
        told.put(id, counts);
        for (LimitStatus status : statuses) {
            KnownLimit limit = Objects.requireNonNullElse(policy.limit(status.name), policy.limits.getFirst());
            Count count = counts.computeIfAbsent(limit.name, _ -> new Count());
            count.learn(status, limit.cost(check), asked, now);
            count.stated = limit.limit;
            if (check.limit != null && check.limit.firstHit()) {
                count.leaveGrid();
            }
            if (limit.isConcurrency()) {
                limit.ttl = Math.max(limit.ttl, status.reset);
            }
            if (!status.permit.isEmpty()) {
                permits.put(status.permit, count.hold(limit.cost(check), status.reset, now));
            }
        }
    }

    /** Reports whether a node has given a count for a check's own key. */
    boolean isTold(KnownPolicy policy, Check check) {
        return !policy.key.isEmpty() && told.get(policy.keyId(check)) != null;
    }

    List<Charge> charges(Collection<KnownPolicy> policies, Check check) {
        List<Charge> charges = new ArrayList<>();
        for (KnownPolicy policy : policies) {
            if (policy.limits.isEmpty()) {
                continue;
            }
            String id = policy.keyId(check);
            Map<String, Count> counts = find(id, policy);
            if (told.get(id) == null) {
                assumed.put(id, counts);
            }
            for (KnownLimit limit : policy.limits) {
                Count count = counts.computeIfAbsent(limit.name, _ -> new Count());
                if (check.limit != null || count.toldAt == 0 || count.isEdited(limit)) {
                    count.renumber(limit.algorithm, limit.limit, limit.window); // the newest numbers decide
                }
                charges.add(new Charge(policy, limit, count));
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

    /** Returns the counts of a key by the names of their limits, so that they outlast an edit of the policy. */
    private Map<String, Count> find(String id, KnownPolicy policy) {
        Map<String, Count> counts = told.get(id);
        counts = counts == null ? Objects.requireNonNullElseGet(assumed.get(id), TreeMap::new) : counts;
        counts.keySet().removeIf(name -> policy.limit(name) == null);
        return counts;
    }

    private static double pressure(Map<String, Count> counts) {
        return counts.values().stream()
                .mapToDouble(count -> count.pressure(Time.now()))
                .max()
                .orElse(0);
    }
}
