package io.weir.client;

import io.weir.client.Check.Algorithm;
import io.weir.client.Decider.Action;
import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Waits for turns. docs/internals/writing-a-client.md has the rules. */
record Waiter(String domain, Cluster cluster, Decider decider, Permits permits, Returns returns) {
    private static final double LEAST_SLEEP = 0.01;

    /** The longest time between two tries for a permit, whose release no verdict can predict. */
    private static final double LONGEST_POLL = 0.16;

    /** Nodes book no further ahead. */
    private static final double LONGEST_TURN = 600;

    /** How long after its time a turn is still used, if a call had to be repeated. */
    private static final double LATEST_START = 0.25;

    static Call pauseCall(String subject, String policy, double seconds) {
        String body =
                "{" + subject + ",\"policy\":" + Json.quote(policy) + ",\"seconds\":" + Json.decimal(seconds) + "}";
        return Call.idempotent("POST /v1/pause", "paused", body);
    }

    /** Decides checks together, and sleeps for the delay of a leaky bucket. */
    Permit acquire(List<Check> checks, Action action) throws InterruptedException {
        List<Verdict> verdicts = new ArrayList<>(checks.size());
        boolean allowed = true;
        for (Outcome outcome : decider.decide(checks, action, true)) {
            Verdict verdict = outcome.verdictOrThrow();
            verdicts.add(verdict);
            allowed &= verdict.allowed();
        }
        if (!allowed) {
            throw new DeniedException(Verdict.merge(verdicts));
        }
        return sleepUntilTurn(verdicts);
    }

    /** Books turns until one has come and can be used. */
    Permit await(Check check, Action action, double deadline) throws InterruptedException {
        Verdict verdict = interruptibly(() -> book(check, action, deadline), this::giveBack);
        for (double poll = LEAST_SLEEP; ; poll = Math.min(2 * poll, LONGEST_POLL)) {
            if (verdict.allowed()) {
                Permit permit = sleepUntilTurn(List.of(verdict));
                if (verdict.delay().isZero() || keepIfUsable(check, permit, deadline)) {
                    return permit;
                }
            } else {
                Time.sleep(timeToRetry(verdict, poll, deadline));
            }
            verdict = repeat(() -> book(check, action, deadline), this::giveBack, deadline);
        }
    }

    private Verdict book(Check check, Action action, double deadline) {
        return decider.book(check, action, Math.clamp(deadline - Time.now(), 1e-6, LONGEST_TURN));
    }

    private Permit sleepUntilTurn(List<Verdict> verdicts) throws InterruptedException {
        Permit permit = permits.hold(verdicts);
        double delay = 0;
        for (Verdict verdict : verdicts) {
            delay = Math.max(delay, Time.seconds(verdict.delay()));
        }
        try {
            Time.sleep(delay);
            return permit;
        } catch (InterruptedException e) {
            verdicts.forEach(this::giveBack);
            throw e;
        }
    }

    /**
     * Gives a turn back and returns false if its key was paused, or its permit lost, while its caller slept. It also
     * does so if the turn has passed while no node answered, or all turns of an outage would begin together.
     */
    private boolean keepIfUsable(Check check, Permit permit, double deadline) throws InterruptedException {
        double turn = Time.now();
        AtomicInteger tries = new AtomicInteger();
        Supplier<Boolean> askForPause = () -> {
            tries.incrementAndGet();
            return cluster.call(pauseCall(check.subject(domain), "", 0)).number("paused") > 0;
        };
        boolean paused;
        try {
            paused = check.limit == null && repeat(askForPause, late -> {}, deadline);
        } catch (InterruptedException | RuntimeException e) {
            giveBack(permit.verdict());
            throw e;
        }
        boolean missed = tries.get() > 1 && Time.now() - turn > LATEST_START;
        if (paused || missed || permit.isLost()) {
            returns.cancel(permit.verdict(), true);
            permit.close();
            return false;
        }
        return true;
    }

    private void giveBack(Verdict verdict) {
        returns.cancel(verdict, false);
        permits.release(verdict, false);
    }

    /** Returns when a denied request is worth another try, or throws if that is not before the deadline. */
    private static double timeToRetry(Verdict verdict, double poll, double deadline) {
        double time = Math.max(LEAST_SLEEP, verdict.limits().isEmpty() ? verdict.deciding.retryAfter : 0);
        for (LimitStatus status : verdict.limits()) {
            if (!status.allowed && !status.shadow) {
                time = Math.max(
                        time,
                        status.algorithm == Algorithm.CONCURRENCY ? Time.jittered(poll / 1.5) : status.retryAfter);
            }
        }
        boolean never = verdict.retryAfter().isEmpty() && verdict.reason() != Verdict.Reason.UNAVAILABLE;
        if (never || Time.now() + time > deadline) {
            throw new DeniedException(verdict);
        }
        return time > LONGEST_TURN ? time - LONGEST_TURN : time; // by then the turn can be booked
    }

    /** Repeats a call of a wait that has had a verdict, while no node answers. */
    private <T> T repeat(Supplier<T> call, Consumer<T> onAbandoned, double deadline) throws InterruptedException {
        return cluster.retry(() -> interruptibly(call, onAbandoned), deadline);
    }

    /** Has a worker make a call, so that an interrupt ends the wait at once. The result then goes to onAbandoned. */
    private <T> T interruptibly(Supplier<T> call, Consumer<T> onAbandoned) throws InterruptedException {
        CompletableFuture<T> result = CompletableFuture.supplyAsync(call, cluster.background::execute);
        try {
            return result.get();
        } catch (InterruptedException e) {
            var _ = result.thenAccept(onAbandoned);
            throw e;
        } catch (ExecutionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : new IllegalStateException(e);
        }
    }
}
