package io.weir.client;

import static java.util.Objects.requireNonNull;

import io.weir.client.WeirException.Kind;
import io.weir.client.internal.Json;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** Gets the verdicts on checks: from the nodes, or else by the mode without an answer. */
final class Decider {
    /** If no policy applies to any of so many first checks, that is reported. */
    private static final int FIRST_CHECKS = 20;

    /** What a check does to the counts. */
    enum Action {
        TAKE,
        PEEK,
        RESERVE
    }

    private final String domain;
    private final Cluster cluster;
    private final Returns returns;
    private final boolean failsOpen;
    private final @Nullable Local local;
    private final @Nullable BiConsumer<Verdict, Duration> onVerdict;
    private final Batcher checks;
    private final Batcher reservations;

    /** How many more checks without a policy make a warning. It is 0 once a policy has applied. */
    private final AtomicInteger untilWarning = new AtomicInteger(FIRST_CHECKS);

    Decider(
            String domain,
            Cluster cluster,
            Returns returns,
            boolean failsOpen,
            @Nullable Local local,
            @Nullable BiConsumer<Verdict, Duration> onVerdict) {
        this.domain = domain;
        this.cluster = cluster;
        this.returns = returns;
        this.failsOpen = failsOpen;
        this.local = local;
        this.onVerdict = onVerdict;
        checks = new Batcher(cluster, returns, true);
        reservations = new Batcher(cluster, returns, false);
    }

    /** Decides checks in one call. They get an error only if they are malformed, or the key has never worked. */
    List<Outcome> decide(List<Check> batch, Action action, boolean together) {
        double began = Time.now();
        List<Outcome> outcomes = ask(batch, action, together, 0);
        for (Outcome outcome : outcomes) {
            if (outcome.lacksAnswer()) {
                outcomes = withoutAnswer(batch, outcomes, action, together, requireNonNull(outcome.error()));
                break;
            }
        }
        for (int i = 0; i < batch.size() && action != Action.PEEK; i++) {
            Verdict verdict = outcomes.get(i).verdict();
            if (verdict != null) {
                observe(batch.get(i), verdict, began);
            }
        }
        return outcomes;
    }

    /** Has a node book a turn that is at most so far away. The mode never decides, but "local" learns the verdict. */
    Verdict book(Check check, Action action, double maxWait) {
        double began = Time.now();
        Verdict verdict = ask(List.of(check), action, false, maxWait).get(0).verdictOrThrow();
        observe(check, verdict, began);
        return verdict;
    }

    private List<Outcome> ask(List<Check> batch, Action action, boolean together, double maxWait) {
        List<Request> requests = new ArrayList<>(batch.size());
        batch.forEach(check -> requests.add(request(check, action, maxWait)));
        boolean repeatable = action != Action.RESERVE;
        double asked = Time.now();
        List<Outcome> outcomes = requests.size() == 1
                ? List.of((repeatable ? checks : reservations).send(requests.get(0)))
                : sendBatch(requests, repeatable, together, asked + cluster.timeout);
        for (int i = 0; i < outcomes.size(); i++) {
            WeirException error = outcomes.get(i).error();
            if (!repeatable && error != null && error.kind() == Kind.UNKNOWN_OUTCOME) {
                returns.cancel(requests.get(i));
            }
        }
        if (local != null) {
            local.learn(batch, outcomes, action == Action.PEEK, asked);
        }
        return outcomes;
    }

    /** If a node refuses a whole batch for one malformed check, the others are sent again while there is time. */
    private List<Outcome> sendBatch(List<Request> requests, boolean repeatable, boolean together, double deadline) {
        List<Request> rest = new ArrayList<>(requests);
        Deque<Map.Entry<Integer, Outcome>> refused = new ArrayDeque<>();
        while (true) {
            CheckCall call = new CheckCall(rest, repeatable, together);
            List<Outcome> outcomes = call.send(cluster, returns, deadline);
            int place = call.failure instanceof NodeError e ? e.placeInBatch() : -1;
            boolean hasTime = deadline - Time.now() > cluster.timeout / 2;
            if (together || place < 0 || place >= rest.size() || !hasTime) {
                refused.forEach(check -> outcomes.add(check.getKey(), check.getValue()));
                return outcomes;
            }
            refused.push(Map.entry(place, outcomes.get(place)));
            rest.remove(place);
        }
    }

    private Request request(Check check, Action action, double maxWait) {
        String flags = switch (action) {
            case TAKE -> "";
            case PEEK -> "\"peek\":true,";
            case RESERVE -> "\"reserve\":true,\"reservation_id\":\"" + Request.newId() + Request.newId() + "\",";
        };
        String booking = maxWait > 0 ? "\"max_wait\":" + Json.decimal(maxWait) + "," : "";
        String fields = flags + booking + (local == null ? "" : "\"describe\":true,") + check.fields(domain);
        return new Request(
                fields, action == Action.TAKE ? Request.newId() : "", action == Action.RESERVE || maxWait > 0);
    }

    private List<Outcome> withoutAnswer(
            List<Check> batch, List<Outcome> outcomes, Action action, boolean together, WeirException cause) {
        if (local != null && local.isMistake(cause)) {
            report(Level.ERROR, "fail, because nodes refuse the key and the client has no rules", cause);
            return outcomes;
        } else if (local != null && batch.stream().anyMatch(local::passesUnlimited)) {
            report(Level.ERROR, "pass without a limit, because the client has no rules", cause);
        } else {
            String effect = failsOpen ? "pass without a limit" : "are denied";
            report(Level.WARNING, local == null ? effect : "are limited by the last verdicts", cause);
        }
        if (local != null) {
            return local.decide(batch, outcomes, action == Action.PEEK, together);
        }
        Verdict verdict =
                new Verdict(Json.of(Verdict.withoutAnswer(failsOpen, failsOpen ? "no_policy" : "unavailable")));
        return outcomes.stream()
                .map(outcome -> outcome.lacksAnswer() ? Outcome.of(verdict) : outcome)
                .toList();
    }

    private void report(Level level, String effect, WeirException cause) {
        WeirException error = new WeirException(cause.kind(), "requests " + effect + ": " + cause.getMessage());
        error.level = level;
        cluster.background.report(error);
    }

    private void observe(Check check, Verdict verdict, double began) {
        if (untilWarning.get() > 0 && check.limit == null && verdict.isAnswered()) {
            watchForPolicy(verdict);
        }
        if (onVerdict != null) {
            try {
                onVerdict.accept(verdict, Time.duration(Time.now() - began));
            } catch (RuntimeException e) {
                cluster.background.warn("onVerdict has failed: " + e);
            }
        }
    }

    /** Reports a client that limits nothing. Nodes allow all requests of a domain that they do not know. */
    private void watchForPolicy(Verdict verdict) {
        if (verdict.reason() != Verdict.Reason.NO_POLICY || !verdict.others.isEmpty()) {
            untilWarning.set(0);
            return;
        }
        int left = untilWarning.decrementAndGet();
        if (left == 0) {
            cluster.background.warn("no policy applied to the first " + FIRST_CHECKS + " checks: check the domain "
                    + domain + " and the names of the attributes");
        }
    }
}
