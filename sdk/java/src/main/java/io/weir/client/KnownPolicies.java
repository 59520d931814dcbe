package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The policies that verdicts have described, and the choice among them. docs/sdks.md has the rules. The lock of
 * {@link Local} guards it.
 */
final class KnownPolicies {
    private static final int MAX_POLICIES = 256;

    /** Whether a partial policy applies to a caller. A block is evicted last. */
    private enum Applies {
        NO,
        YES,
        BLOCKS,
        UNKNOWN
    }

    private final Counts counts;

    /** They are in the order of their ranks. */
    private final List<KnownPolicy> policies = new ArrayList<>();

    private final Table<Applies> callers = new Table<>(applies -> applies == Applies.BLOCKS ? 1 : 0);

    KnownPolicies(Counts counts) {
        this.counts = counts;
    }

    void learn(Check check, Verdict verdict, double asked, double now) {
        if (check.limit != null) {
            counts.learn(KnownPolicy.of(check.limit), check, List.of(verdict.deciding), asked, now);
            return;
        }
        List<KnownPolicy> applied = new ArrayList<>();
        for (Json described : verdict.json.object("description").list("policies", Json.class)) {
            List<LimitStatus> statuses = new ArrayList<>();
            for (Json limit : described.list("limits", Json.class)) {
                statuses.add(verdict.limitAt((int) limit.number("place")));
            }
            KnownPolicy policy = learnPolicy(described, statuses, verdict.json.number("policy_version"));
            policy.seenAt = now;
            if (!verdict.allowed() && verdict.deciding.policy.equals(policy.name)) {
                policy.response = verdict.json.object("response");
            }
            Applies applies = policy.access.equals("block") ? Applies.BLOCKS : Applies.YES;
            if (policy.partial && learnApplies(policy, check, applies)) {
                policy.callers++;
            }
            if (!statuses.isEmpty()) {
                counts.learn(policy, check, statuses, asked, now);
            }
            applied.add(policy);
        }
        if (verdict.json.has("description")) {
            learnAbsent(check, applied);
        }
    }

    /** Returns the policies that apply to a check. A record or a list that decides is the only one. */
    List<KnownPolicy> choose(Check check) {
        if (check.limit != null) {
            return List.of(KnownPolicy.of(check.limit));
        }
        Map<String, KnownPolicy> byGroup = new LinkedHashMap<>();
        List<KnownPolicy> uncertain = new ArrayList<>();
        List<KnownPolicy> matching = policies.stream()
                .filter(policy -> policy.matches(check))
                .sorted(Comparator.comparingDouble(policy -> policy.rankFor(check)))
                .toList();
        for (KnownPolicy policy : matching) {
            if (byGroup.containsKey(policy.group)) {
                continue;
            }
            Applies applies = appliesTo(policy, check);
            if (applies == Applies.UNKNOWN) {
                if (policy.mayBeAssumed()) {
                    uncertain.add(policy);
                }
            } else if (applies != Applies.NO) {
                if (!policy.access.isEmpty()) {
                    return List.of(policy);
                }
                byGroup.put(policy.group, policy);
            }
        }
        return withMostGenerous(byGroup, uncertain, check);
    }

    /** Records whether a partial policy applies to the caller of a check, and reports whether that is new. */
    private boolean learnApplies(KnownPolicy policy, Check check, Applies applies) {
        String id = policy.callerId(check);
        boolean isNew = callers.get(id) != applies;
        callers.put(id, applies);
        return isNew;
    }

    private KnownPolicy learnPolicy(Json described, List<LimitStatus> statuses, double version) {
        String group = described.text("group");
        String name = described.text("name");
        String access = described.text("access");
        KnownPolicy earlier = find(group, name, access);
        if (earlier != null && earlier.isCurrent(described, statuses, version)) {
            return earlier;
        }
        List<KnownLimit> limits = new ArrayList<>();
        for (Json limit : described.list("limits", Json.class)) {
            LimitStatus status = statuses.get(limits.size());
            limits.add(new KnownLimit(limit, status.name, status.algorithm));
        }
        KnownPolicy policy = new KnownPolicy(group + " " + name + " " + access, described, limits, version);
        if (earlier != null) {
            policy.response = earlier.response;
            policy.optional = earlier.optional;
            policy.callers = earlier.callers;
            policy.planless = earlier.planless;
            policies.remove(earlier);
        } else if (policies.size() == MAX_POLICIES) {
            policies.remove(Collections.min(policies, Comparator.comparingDouble(other -> other.seenAt)));
        }
        policies.add(policy);
        policies.sort(Comparator.comparingDouble(other -> other.rank));
        return policy;
    }

    private @Nullable KnownPolicy find(String group, String name, String access) {
        for (KnownPolicy policy : policies) {
            if (policy.name.equals(name) && policy.group.equals(group) && policy.access.equals(access)) {
                return policy;
            }
        }
        return null;
    }

    /** Draws conclusions from the known policies that match a check and were not applied to it. */
    private void learnAbsent(Check check, List<KnownPolicy> applied) {
        for (Iterator<KnownPolicy> known = policies.iterator(); known.hasNext(); ) {
            KnownPolicy policy = known.next();
            if (applied.contains(policy)) {
                continue;
            } else if (!policy.access.isEmpty()) {
                callers.remove(policy.callerId(check));
                continue;
            }
            if (!policy.matches(check) || policy.isOutranked(applied, check)) {
                continue;
            }
            if (policy.partial) {
                policy.optional |= applied.stream().noneMatch(other -> other.group.equals(policy.group));
                if (learnApplies(policy, check, Applies.NO)
                        && applied.stream().noneMatch(other -> other.isPlan() || other.group.equals(policy.group))) {
                    policy.planless++;
                }
            } else {
                known.remove();
            }
        }
    }

    private Applies appliesTo(KnownPolicy policy, Check check) {
        if (!policy.partial) {
            return Applies.YES;
        } else if (policy.access.equals("block") && callers.get(policy.callerId(check, true)) != null) {
            return Applies.BLOCKS;
        }
        Applies recorded = callers.get(policy.callerId(check));
        if (recorded != null) {
            return recorded;
        }
        return counts.isTold(policy, check) ? Applies.YES : Applies.UNKNOWN;
    }

    /**
     * Adds the most generous policy that may apply in each group in which the caller's plan is not known. A group with an
     * optional policy is an exception for some callers, and is left out, except for its plans. Of the optional plans
     * that are alone in their groups, a caller without another plan gets the most generous. Plans are left out too if
     * most callers have had none.
     */
    private List<KnownPolicy> withMostGenerous(
            Map<String, KnownPolicy> byGroup, List<KnownPolicy> uncertain, Check check) {
        List<KnownPolicy> certain = byGroup.values().stream()
                .filter(policy -> policy.partial || counts.isTold(policy, check))
                .toList();
        long withPlan = uncertain.stream()
                .filter(KnownPolicy::isPlan)
                .mapToLong(plan -> plan.callers)
                .sum();
        List<KnownPolicy> lonePlans = new ArrayList<>();
        for (KnownPolicy policy : uncertain) {
            KnownPolicy other = byGroup.get(policy.group);
            boolean lacked = uncertain.stream().anyMatch(one -> one.optional && one.group.equals(policy.group));
            if (lacked && (!policy.isPlan() || policy.planless > withPlan)) {
                continue;
            }
            if (policy.optional && isAloneInGroup(policy, check)) {
                lonePlans.add(policy);
            } else if (other == null || (!certain.contains(other) && policy.generosity() > other.generosity())) {
                byGroup.put(policy.group, policy);
            }
        }
        List<KnownPolicy> chosen = new ArrayList<>(byGroup.values());
        if (!lonePlans.isEmpty() && chosen.stream().noneMatch(KnownPolicy::isPlan)) {
            chosen.add(Collections.max(lonePlans, Comparator.comparingDouble(KnownPolicy::generosity)));
        }
        return chosen;
    }

    private boolean isAloneInGroup(KnownPolicy policy, Check check) {
        return policies.stream()
                .noneMatch(other -> other != policy && other.group.equals(policy.group) && other.matches(check));
    }
}
