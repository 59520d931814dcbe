package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The rules of a node or a file, and the policies of verdicts. The lock of {@link Local} guards it. */
final class KnownPolicies {
    private static final int MAX_DESCRIBED = 256;

    /** It is empty until a node or a file has given rules. */
    Json rules = Json.EMPTY;

    /** The tag of the rules. It is 0 unless a node has given them. */
    long tag;

    /** The attribute that names a caller's record. It is empty if no policy matches tiers. */
    String clientAttribute = "";

    /** The rules that enforce, by their names. */
    final Map<String, KnownPolicy> byName = new HashMap<>();

    /** The partial rules that apply to a caller until a verdict shows otherwise. */
    final List<KnownPolicy> assumed = new ArrayList<>();

    /** The policies, records and lists of verdicts, by their ids. */
    final Map<String, KnownPolicy> described = new HashMap<>();

    private final Map<String, KnownPolicy> byId = new HashMap<>();

    /** Replaces the rules. It forgets the described policies, which may have been removed. */
    void setRules(Json newRules, long newTag) {
        rules = newRules;
        tag = newTag;
        clientAttribute = rules.text("client_attribute");
        byId.clear();
        byName.clear();
        assumed.clear();
        described.values().removeIf(policy -> policy.access.isEmpty());
        for (Json json : rules.list("policies", Json.class)) {
            KnownPolicy rule = new KnownPolicy(json, rules.object("sources"), List.of());
            byId.put(rule.id, rule);
            if (!rule.shadow) {
                byName.putIfAbsent(rule.name, rule); // the domain's own policy comes before that of "*"
            }
            if (!rule.shadow && json.flag("assume")) {
                assumed.add(rule);
            }
        }
    }

    /** Returns the policy of an id that applies in an outage. A rule takes precedence unless it is outdated. */
    @Nullable
    KnownPolicy get(String id) {
        KnownPolicy policy = described.get(id);
        return policy != null && policy.isNewer ? policy : byId.getOrDefault(id, policy);
    }

    /** Returns the policies that a check matches, whatever its tier and the time are, in the order of their ranks. */
    List<KnownPolicy> matching(Check check) {
        return Stream.concat(byId.values().stream(), described.values().stream())
                .filter(policy -> policy.matches(check) && policy.equals(get(policy.id)))
                .sorted(Comparator.<KnownPolicy>comparingDouble(policy -> policy.rankFor(check))
                        .thenComparing(policy -> policy.id))
                .toList();
    }

    /** Returns the known policy of a description that came with a tag, and adds or renews it if necessary. */
    KnownPolicy learn(Json json, List<LimitStatus> statuses, long nodeTag, double now) {
        String id = KnownPolicy.idOf(json);
        KnownPolicy policy = described.get(id);
        if (policy == null && described.size() == MAX_DESCRIBED) {
            described.remove(Collections.min(described.values(), Comparator.comparingDouble(p -> p.seenAt)).id);
        }
        if (policy == null || !policy.isCurrent(json, statuses)) {
            KnownPolicy earlier = byId.getOrDefault(id, policy);
            policy = new KnownPolicy(json, Json.EMPTY, statuses);
            policy.response = earlier == null ? policy.response : earlier.response;
            described.put(id, policy);
        }
        policy.seenAt = now;
        // Even an outdated rule says more of a partial policy than its description does.
        policy.isNewer = (tag == 0 || nodeTag != tag) && !policy.partial;
        return policy;
    }
}
