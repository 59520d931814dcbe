package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** The mode "local", which decides by the rules and the last counts. docs/sdks.md describes it. */
final class Local {
    /** The longest retry time of a denial by a policy that may not be the caller's. */
    private static final double ASSUMED_RETRY = 5;

    /** One check, with what the known policies say of it. The verdict's fields are null if its counts decide. */
    private record Part(
            Check check,
            List<Charge> charges,
            List<Double> waits,
            @Nullable Map<String, Object> uncounted) {
        boolean hasToldCount() {
            return charges.stream().anyMatch(charge -> charge.count().toldAt > 0);
        }

        boolean hasRoom() {
            return uncounted == null
                    ? waits.stream().allMatch(wait -> wait == 0)
                    : Boolean.TRUE.equals(uncounted.get("allowed"));
        }
    }

    /** Guards the policies, the counts, the backlog and each {@link LocalAdmission}. No call is made under it. */
    private final Object lock = new Object();

    private final KnownPolicies policies = new KnownPolicies();
    private final Memory memory = new Memory(policies);
    private final Counts counts = memory.counts;

    /** A peek may have other numbers or another tier than the key's checks, so its verdict is kept apart. */
    private final Memory peeks = new Memory(policies);

    private final Backlog backlog;
    private final RulesFetcher fetcher;

    /** Whether checks of policies are denied while the client knows none. */
    private final boolean startsClosed;

    /** Whether the client has rules or has had a verdict. For knowsPolicies, one on a limit in code does not count. */
    private volatile boolean wasAccepted, knowsPolicies;

    Local(String domain, Cluster cluster, Returns returns, boolean startsClosed, RulesFile file) {
        this.startsClosed = startsClosed;
        backlog = new Backlog(domain, cluster, returns, policies, lock);
        policies.setRules(file.load(), 0); // without their tag, so that a node's rules replace them in any case
        knowsPolicies = policies.rules.has("tag");
        wasAccepted = knowsPolicies;
        fetcher = new RulesFetcher(domain, cluster, file, rules -> {
            synchronized (lock) {
                policies.setRules(rules, (long) rules.number("tag"));
            }
        });
    }

    /** Reports whether an error is the nodes' refusal of a key that has never worked, which no outage explains. */
    boolean isMistake(WeirException error) {
        return !wasAccepted && error instanceof NodeError && error.kind() == WeirException.Kind.REFUSED;
    }

    /** Reports whether a check passes because the client knows no policies. */
    boolean passesUnlimited(Check check) {
        return !knowsPolicies && !startsClosed && check.limit == null;
    }

    /** Remembers the verdicts of checks that were sent at the time asked. */
    void learn(List<Check> checks, List<Outcome> outcomes, boolean peek, double asked) {
        Memory learner = peek ? peeks : memory;
        for (int i = 0; i < checks.size(); i++) {
            Check check = checks.get(i);
            Verdict verdict = outcomes.get(i).verdict();
            if (verdict == null || verdict.reason() == Verdict.Reason.UNAVAILABLE) {
                continue;
            }
            synchronized (lock) {
                wasAccepted = true;
                if (check.limit != null) {
                    learner.counts.learn(
                            KnownPolicy.of(check.limit), check, List.of(verdict.deciding), asked, Time.now());
                } else {
                    knowsPolicies = true;
                    learner.learn(check, verdict, asked, Time.now());
                    fetcher.observe(verdict);
                }
            }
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
                        .map(i -> peek ? examinePeek(checks.get(i), now) : examine(memory, checks.get(i), sums, now))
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
            for (Memory each : List.of(memory, peeks)) {
                each.choose(check).keySet().forEach(policy -> each.counts.forget(policy, check));
            }
        }
    }

    void close() {
        backlog.close();
    }

    /** The verdicts on earlier peeks decide if they deny this one, or if those on checks have told nothing. */
    private Part examinePeek(Check check, double now) {
        Part checked = examine(memory, check, new HashMap<>(), now);
        Part peeked = examine(peeks, check, new HashMap<>(), now);
        boolean saysMore = peeked.hasToldCount() && (!peeked.hasRoom() || !checked.hasToldCount());
        return checked.hasRoom() && saysMore ? peeked : checked;
    }

    /** The sums have the costs of earlier checks of the same group, which add up if they meet one count. */
    private Part examine(Memory by, Check check, Map<Count, Double> sums, double now) {
        Map<KnownPolicy, Boolean> chosen = by.choose(check);
        List<Charge> charges = by.counts.charges(chosen.keySet(), check);
        List<Double> waits = new ArrayList<>();
        for (Charge charge : charges) {
            double cost = sums.merge(charge.count(), charge.limit().cost(check), Double::sum);
            boolean failsOpen = charge.policy().failsOpen && Double.isFinite(cost);
            double wait = failsOpen ? 0 : charge.count().retryAfter(cost, now);
            // A record, or a policy that only nodes can choose, may raise a quota.
            boolean mayBeRaised = check.limit == null && charge.limit().window >= 86400;
            boolean isAssumed =
                    (mayBeRaised || chosen.getOrDefault(charge.policy(), false)) && charge.count().toldAt == 0;
            waits.add(isAssumed && (wait < 0 || wait > ASSUMED_RETRY) ? ASSUMED_RETRY : wait);
        }
        return new Part(check, charges, waits, withoutCounts(check, List.copyOf(chosen.keySet()), charges));
    }

    /** Returns the fields of the verdict on a check that no count decides, or else null. */
    private @Nullable Map<String, Object> withoutCounts(Check check, List<KnownPolicy> chosen, List<Charge> charges) {
        if ((startsClosed && !knowsPolicies && check.limit == null)
                || charges.stream().anyMatch(Charge::needsNode)) {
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
