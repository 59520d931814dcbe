package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.PatternSyntaxException;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** The mode "local", which decides by the last verdicts. docs/sdks.md has the rules. */
final class Local {
    /** One check, with what the known policies say of it. The verdict's fields are null if its counts decide. */
    private record Part(
            Check check,
            List<Charge> charges,
            List<Double> waits,
            @Nullable Map<String, Object> uncounted) {
        boolean hasRoom() {
            return uncounted == null
                    ? waits.stream().allMatch(wait -> wait == 0)
                    : Boolean.TRUE.equals(uncounted.get("allowed"));
        }
    }

    /** Guards the policies, the counts, the backlog and each {@link LocalAdmission}. No call is made under it. */
    private final Object lock = new Object();

    private final Counts counts = new Counts();
    private final KnownPolicies policies = new KnownPolicies(counts);
    private final Background background;
    private final Backlog backlog;

    /** Whether checks of policies are denied, because no node has answered one yet. */
    private boolean awaitsFirstVerdict;

    Local(String domain, Cluster cluster, Returns returns, boolean startsClosed) {
        background = cluster.background;
        backlog = new Backlog(domain, cluster, returns, lock);
        awaitsFirstVerdict = startsClosed;
    }

    /** Remembers the verdicts of checks that were sent at the time asked. */
    void learn(List<Check> checks, List<Outcome> outcomes, double asked) {
        try {
            for (int i = 0; i < checks.size(); i++) {
                Check check = checks.get(i);
                Verdict verdict = outcomes.get(i).verdict();
                if (verdict != null && verdict.reason() != Verdict.Reason.UNAVAILABLE) {
                    synchronized (lock) {
                        awaitsFirstVerdict &= check.limit != null;
                        policies.learn(check, verdict, asked, Time.now());
                    }
                }
            }
        } catch (PatternSyntaxException e) {
            background.warn("a policy is not applied without an answer, since its condition is malformed: "
                    + e.getDescription());
        }
    }

    /** Returns the outcomes with a verdict for each check that has got no answer. */
    List<Outcome> decide(List<Check> checks, List<Outcome> outcomes, boolean peek, boolean together) {
        List<Integer> unanswered = IntStream.range(0, checks.size())
                .filter(i -> outcomes.get(i).lacksAnswer())
                .boxed()
                .toList();
        List<Outcome> decided = new ArrayList<>(outcomes);
        List<List<Integer>> groups = together
                ? List.of(unanswered)
                : unanswered.stream().map(List::of).toList();
        for (List<Integer> group : groups) {
            synchronized (lock) {
                double now = Time.now();
                Map<Count, Double> sums = new HashMap<>();
                List<Part> parts = group.stream()
                        .map(i -> examine(checks.get(i), sums, now))
                        .toList();
                boolean takes = !peek && parts.stream().allMatch(Part::hasRoom);
                for (int i = 0; i < parts.size(); i++) {
                    int place = group.get(i);
                    decided.set(place, Outcome.of(conclude(parts.get(i), takes, outcomes.get(place), now)));
                }
            }
        }
        return decided;
    }

    void release(List<String> permits) {
        for (String permit : permits) {
            synchronized (lock) {
                counts.release(permit);
            }
        }
    }

    /** Counts permits for another ttl. It returns the time until the first expires, or 0 if one is no longer held. */
    double renew(List<String> permits) {
        synchronized (lock) {
            return permits.stream()
                    .mapToDouble(permit -> counts.renew(permit, Time.now()))
                    .min()
                    .orElse(0);
        }
    }

    void forget(Check check) {
        synchronized (lock) {
            policies.choose(check).forEach(policy -> counts.forget(policy, check));
        }
    }

    void close() {
        backlog.close();
    }

    /** The sums have the costs of earlier checks of the same group, which add up if they meet one count. */
    private Part examine(Check check, Map<Count, Double> sums, double now) {
        List<KnownPolicy> chosen = policies.choose(check);
        List<Charge> charges = counts.charges(chosen, check);
        List<Double> waits = new ArrayList<>();
        for (Charge charge : charges) {
            double cost = sums.merge(charge.count(), charge.limit().cost(check), Double::sum);
            boolean failsOpen = charge.policy().failsOpen && Double.isFinite(cost);
            waits.add(failsOpen ? 0 : charge.count().retryAfter(cost, now));
        }
        return new Part(check, charges, waits, withoutCounts(check, chosen, charges));
    }

    /** Returns the fields of the verdict on a check that no count decides, or else null. */
    private @Nullable Map<String, Object> withoutCounts(Check check, List<KnownPolicy> chosen, List<Charge> charges) {
        if ((awaitsFirstVerdict && check.limit == null) || charges.stream().anyMatch(Charge::needsNode)) {
            return Verdict.withoutAnswer(false, "unavailable");
        } else if (!charges.isEmpty()) {
            return null;
        } else if (chosen.isEmpty()) {
            return Verdict.withoutAnswer(true, "no_policy");
        }
        KnownPolicy first = chosen.get(0);
        boolean blocked = first.access.equals("block");
        Map<String, Object> fields = Verdict.withoutAnswer(!blocked, blocked ? "blocked" : "exempt");
        fields.put("by", first.access.isEmpty() ? "" : first.name);
        return fields;
    }

    /** Takes the hits of a check if it is to count, and returns its verdict. */
    private Verdict conclude(Part part, boolean takes, Outcome failure, double now) {
        List<Json> statuses = new ArrayList<>();
        for (int i = 0; i < part.charges.size(); i++) {
            Charge charge = part.charges.get(i);
            boolean allowed = part.waits.get(i) == 0;
            Map<String, Object> fields = Verdict.withoutAnswer(allowed, allowed ? "ok" : "limited");
            fields.put("permit", takes ? counts.take(charge, charge.limit().cost(part.check), now) : "");
            fields.put("policy", charge.policy().name);
            fields.put("limit_name", charge.limit().name);
            fields.put("retry_after", part.waits.get(i));
            if (!allowed && !charge.policy().response.names().isEmpty()) {
                fields.put("response", charge.policy().response);
            }
            charge.count().describe(fields, now);
            statuses.add(Json.of(fields));
        }
        LocalAdmission admission = takes ? new LocalAdmission(lock, backlog, part.check, part.charges, failure) : null;
        if (part.uncounted != null) {
            return new Verdict(Json.of(part.uncounted), List.of(), true, admission);
        }
        statuses.sort(Comparator.comparing(LimitStatus::new, Verdict.STRICTEST_FIRST));
        return new Verdict(
                statuses.get(0), statuses.stream().skip(1).map(LimitStatus::new).toList(), true, admission);
    }
}
