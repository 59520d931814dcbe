package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * What verdicts have shown of callers, and the choice of policies that follows from it.
 * docs/internals/writing-a-client.md has the rules. The lock of {@link Local} guards it.
 */
final class Memory {
    private static final int MAX_DEPENDENCIES = 64;

    /** Whether a partial policy applies to a caller. A block is evicted last. */
    private enum Applies {
        NO,
        YES,
        BLOCKS,
        ASSUMED
    }

    final Counts counts = new Counts();
    private final KnownPolicies policies;

    /** Has the ids of partial policies, by the values of the attributes that they depend on. */
    private final Table<Map<String, Applies>> callers = new Table<>(ids -> ids.containsValue(Applies.BLOCKS) ? 1 : 0);

    /** The lists of attributes by which verdicts have shown a partial policy to apply. */
    private final SequencedSet<List<String>> dependencies = new LinkedHashSet<>();

    /** The callers that have had a verdict, with the tiers of their records. */
    private final Table<Optional<String>> tiers = new Table<>(_ -> 0);

    Memory(KnownPolicies policies) {
        this.policies = policies;
    }

    /** Remembers the verdict on a check of policies. */
    void learn(Check check, Verdict verdict, double asked, double now) {
        Json description = verdict.json.object("description");
        long tag = (long) description.number("rules");
        List<KnownPolicy> applied = new ArrayList<>();
        List<LimitStatus> undescribed = new ArrayList<>(verdict.limits());
        for (Json described : description.list("policies", Json.class)) {
            List<LimitStatus> statuses = new ArrayList<>();
            for (Json limit : described.list("limits", Json.class)) {
                statuses.add(verdict.limitAt((int) limit.number("place")));
            }
            KnownPolicy policy = policies.learn(described, statuses, tag, now);
            if (!verdict.allowed() && verdict.deciding.policy.equals(policy.name)) {
                policy.response = verdict.json.object("response");
            }
            counts.learn(policy, check, statuses, asked, now);
            undescribed.removeAll(statuses);
            applied.add(Objects.requireNonNull(policies.get(policy.id)));
        }
        for (LimitStatus status : undescribed) {
            KnownPolicy rule =
                    status.shadow || verdict.json.flag("path_readings") ? null : policies.byName.get(status.policy);
            if (rule != null && rule.limit(status.name) != null) {
                counts.learn(rule, check, List.of(status), asked, now);
                applied.add(rule);
            }
        }
        if (verdict.isFromNodeWithoutRules()) { // no change of rules shows that a policy was removed
            policies.described.values().removeIf(policy -> !policy.partial && wasPassedOver(policy, check, applied));
        } else {
            learnTier(check, description);
        }
        learnConditions(check, applied);
    }

    /**
     * Returns the policies that apply to a check, each with whether it is only assumed. A record or a list that decides
     * is the only one.
     */
    Map<KnownPolicy, Boolean> choose(Check check) {
        if (check.limit != null) {
            return Map.of(KnownPolicy.of(check.limit), false);
        }
        String tier = tierOf(check);
        Map<KnownPolicy, Boolean> chosen = new LinkedHashMap<>();
        // The groups in which an unknown tier may matter, each with its preferred policy so far.
        Map<String, KnownPolicy> plans = new TreeMap<>();
        KnownPolicy allowing = null;
        for (KnownPolicy policy : policies.matching(check)) {
            boolean isOut = policy.shadow || !policy.isOn() || (tier != null && !policy.matchesTier(tier));
            boolean isOutranked =
                    policy.access.isEmpty() && chosen.keySet().stream().anyMatch(policy::hasGroupOf);
            Applies applies = isOut || isOutranked ? Applies.NO : appliesTo(policy, check);
            if (applies == Applies.NO) {
                continue;
            }
            KnownPolicy plan = plans.get(policy.group);
            if (policy.access.equals("block")) {
                return Map.of(policy, false);
            } else if (!policy.access.isEmpty()) {
                allowing = policy;
            } else if (policy.hasTier() && tier == null && !counts.isTold(policy, check)) {
                plans.put(policy.group, plan == null || policy.preference > plan.preference ? policy : plan);
            } else if (!policy.hasTier() && plan != null && plan.preference > 0) {
                chosen.put(plan, true);
            } else {
                chosen.put(policy, applies == Applies.ASSUMED || plan != null);
            }
        }
        for (KnownPolicy plan : plans.values()) {
            if (plan.preference > 0 && chosen.keySet().stream().noneMatch(plan::hasGroupOf)) {
                chosen.put(plan, true);
            }
        }
        return allowing == null ? chosen : Map.of(allowing, false);
    }

    private void learnTier(Check check, Json description) {
        if (description.has("rules")) {
            policies.clientAttribute = description.text("client_attribute");
        }
        String client = check.attributes.get(policies.clientAttribute);
        if (client != null) {
            tiers.put(
                    clientId(check),
                    description.has("tier") ? Optional.of(description.text("tier")) : Optional.empty());
        }
    }

    /** Returns the caller's tier, which may be empty. It is null if the check names none and the caller is unknown. */
    private @Nullable String tierOf(Check check) {
        String sent = check.attributes.getOrDefault(KnownPolicy.TIER, "");
        if (!check.attributes.containsKey(policies.clientAttribute)) {
            return sent;
        }
        Optional<String> recorded = tiers.get(clientId(check));
        return recorded != null ? recorded.orElse(sent) : check.attributes.get(KnownPolicy.TIER);
    }

    private String clientId(Check check) {
        return KnownPolicy.callerId(List.of(policies.clientAttribute), check, false);
    }

    private Applies appliesTo(KnownPolicy policy, Check check) {
        Applies recorded =
                policy.partial ? recordsOf(policy.dependsOn, check, false).get(policy.id) : Applies.YES;
        if (recorded != null) {
            return recorded;
        }
        boolean restricts = !policy.limits.isEmpty() || policy.access.equals("block");
        Applies withoutParameters = recordsOf(policy.dependsOn, check, true).getOrDefault(policy.id, Applies.NO);
        boolean isCounted = policy.key.containsAll(policy.dependsOn) && counts.isTold(policy, check);
        if ((restricts && withoutParameters != Applies.NO) || isCounted) {
            return Applies.YES;
        }
        return policy.isAssumedFor(check) ? Applies.ASSUMED : Applies.NO;
    }

    private Map<String, Applies> recordsOf(List<String> attributes, Check check, boolean withoutParameters) {
        Map<String, Applies> records = callers.get(KnownPolicy.callerId(attributes, check, withoutParameters));
        return records == null ? new TreeMap<>() : records;
    }

    /**
     * Records which partial policies have applied to a check, and which have not. It looks only at those that the
     * client would otherwise apply to this caller, so its cost does not grow with the rules.
     */
    private void learnConditions(Check check, List<KnownPolicy> applied) {
        for (KnownPolicy policy : applied) {
            if (policy.partial) {
                record(policy, check, policy.access.equals("block") ? Applies.BLOCKS : Applies.YES);
                dependencies.addLast(policy.dependsOn);
            }
        }
        while (dependencies.size() > MAX_DEPENDENCIES) {
            dependencies.removeFirst();
        }
        for (List<String> attributes : dependencies) {
            recordsOf(attributes, check, false)
                    .replaceAll((id, was) ->
                            was == Applies.NO || wasPassedOver(policies.get(id), check, applied) ? Applies.NO : was);
        }
        for (KnownPolicy policy : policies.assumed) {
            if (wasPassedOver(policy, check, applied)) {
                record(policy, check, Applies.NO);
            }
        }
    }

    /** Reports whether a policy would be among those that applied if the check had met its conditions. */
    private boolean wasPassedOver(@Nullable KnownPolicy policy, Check check, List<KnownPolicy> applied) {
        return policy != null
                && applied.stream().noneMatch(other -> other.decidesInsteadOf(policy, check))
                && policy.matches(check)
                && policy.isOn()
                && policy.matchesTier(Objects.requireNonNullElse(tierOf(check), ""));
    }

    private void record(KnownPolicy policy, Check check, Applies applies) {
        Map<String, Applies> records = recordsOf(policy.dependsOn, check, false);
        boolean isNew = records.put(policy.id, applies) == null;
        if (isNew) {
            records.keySet().removeIf(id -> policies.get(id) == null);
            callers.put(KnownPolicy.callerId(policy.dependsOn, check, false), records);
        }
    }
}
