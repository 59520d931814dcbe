package io.weir.client;

import io.weir.client.Check.Algorithm;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** What the client knows of one limit for one key. docs/sdks.md has the rules. The lock of {@link Local} guards it. */
final class Count {
    /** Absorbs the rounding of floats, in hits. */
    static final double TOLERANCE = 1e-6;

    /** The part of a sliding limit that may share a slot. Those hits come back with the latest of them. */
    private static final double SLOT_SHARE = 0.01;

    /** The same for the hits of verdicts. It is larger, because all keys have those while nodes respond. */
    private static final double TOLD_SLOT_SHARE = 0.05;

    /** By how many seconds the reset of a sliding limit may be less than its window if it has just taken hits. */
    private static final double JUST_TAKEN = 0.001;

    /** The share by which two windows of one calendar unit may differ. */
    private static final double MONTH_SPREAD = 0.2;

    /** The limit that the policy had at the last verdict, without the key's overrides. */
    double stated;

    /** Places that the client holds in a concurrency limit. */
    static final class Held {
        final Count count;
        final double places;
        final double ttl;
        double expires;

        Held(Count count, double places, double ttl, double now) {
            this.count = count;
            this.places = places;
            this.ttl = ttl;
            this.expires = now + ttl;
        }
    }

    /** Hits that come back at once. */
    private static final class Slot {
        double end;
        double hits;

        Slot(double end, double hits) {
            this.end = end;
            this.hits = hits;
        }
    }

    /** The time of the last verdict, or 0 without one. */
    double toldAt;

    private @Nullable Algorithm algorithm;
    private double limit;
    private double window;
    private double toldRemaining;

    /** Hits that come back at the limit's rate, as of drainedAt. */
    private double draining;

    private double drainedAt;
    private final List<Slot> slots = new ArrayList<>();

    /** The end of one fixed window, from which the later ones follow. */
    private double windowEnd;

    /** A denial holds until then for requests that cost at least deniedCost. */
    private double deniedUntil;

    private double deniedCost;

    /** The client's own permits. It cannot know when those of others come back. */
    private final List<Held> permits = new ArrayList<>();

    /** Takes over what a node has said to a request of some cost, which was sent at the time asked. */
    void learn(LimitStatus status, double cost, double asked, double now) {
        boolean mayBeOlder = asked < toldAt;
        if (mayBeOlder && status.allowed && (double) status.remaining >= toldRemaining) {
            return;
        }
        renumber(status.algorithm, (double) status.limit, status.window);
        toldRemaining = (double) status.remaining;
        toldAt = now;
        drainedAt = now;
        draining = 0;
        windowEnd = 0;
        deniedUntil = 0;
        boolean sliding = algorithm == Algorithm.SLIDING_WINDOW || algorithm == Algorithm.SLIDING_LOG;
        if (!sliding) {
            slots.clear();
        }
        double used = limit - toldRemaining;
        if (algorithm == Algorithm.FIXED_WINDOW && status.reset > 0) {
            windowEnd = now + status.reset;
            slots.add(new Slot(windowEnd, used));
        } else if (Algorithm.isBucket(algorithm)) {
            // The reset tells which part of a hit has come back.
            draining = Math.min(used, Math.max(status.reset * rate(), used - 1));
        } else if (sliding) {
            learnSlots(status, cost, now);
        } else if (algorithm != Algorithm.CONCURRENCY) {
            draining = used;
        }
        // A denial of permits does not hold, since they may be released before its retry time.
        if (!status.allowed && status.retryAfter > 0 && algorithm != Algorithm.CONCURRENCY) {
            deniedUntil = now + status.retryAfter;
            deniedCost = cost;
            draining = Math.min(draining, limit - cost + status.retryAfter * rate()); // the request fits then
        }
    }

    /**
     * Makes the slots of a sliding limit hold the hits that a verdict has shown as used. A verdict tells only when the
     * latest hit comes back. So the hits of earlier verdicts keep their ends, and all others get that one.
     */
    private void learnSlots(LimitStatus status, double cost, double now) {
        double used = limit - toldRemaining;
        double known = used(now);
        double justTaken = status.allowed && status.reset >= window - JUST_TAKEN ? Math.min(cost, used) : 0;
        double added = Math.max(used - known, justTaken);
        double latest = now + (status.reset > 0 ? Math.min(status.reset, window) : window);
        dropOldest(known + added - used);
        for (Slot slot : slots) {
            slot.end = Math.min(slot.end, latest);
        }
        if (added > 0) {
            addSlot(latest, added, TOLD_SLOT_SHARE);
        }
        double excess = used + cost - limit;
        if (!status.allowed && status.retryAfter > 0 && timeToFree(excess, now) > status.retryAfter) {
            dropOldest(excess); // the request fits at its retry time
            slots.add(0, new Slot(now + status.retryAfter, excess));
        }
    }

    private void dropOldest(double hits) {
        double rest = hits;
        while (!slots.isEmpty() && slots.getFirst().hits <= rest) {
            rest -= slots.removeFirst().hits;
        }
        if (!slots.isEmpty() && rest > 0) {
            slots.getFirst().hits -= rest;
        }
    }

    /** Adds hits of a sliding limit. They join the last slot if that stays within a share of the limit. */
    private void addSlot(double end, double hits, double share) {
        Slot last = slots.isEmpty() ? null : slots.getLast();
        if (last != null && last.hits + hits <= limit * share) {
            last.end = end;
            last.hits += hits;
        } else {
            slots.add(new Slot(end, hits));
        }
    }

    /** Has each later fixed window begin with its first hit. */
    void leaveGrid() {
        windowEnd = 0;
    }

    /** Takes the numbers of a limit. What was used stays used, but a denial by other numbers ends. */
    void renumber(@Nullable Algorithm algorithm, double limit, double window) {
        if (limit != this.limit) {
            deniedUntil = 0;
        }
        this.algorithm = algorithm;
        this.limit = limit;
        this.window = window;
    }

    /** Returns 0 if a cost fits now, and -1 if it never does. */
    double retryAfter(double cost, double now) {
        if (cost > limit || limit == 0) {
            return -1;
        }
        double wait = timeToFree(used(now) + cost - limit, now);
        return cost >= deniedCost ? Math.max(wait, deniedUntil - now) : wait;
    }

    /** Counts hits. Negative ones are given back, the latest first. */
    void take(double hits, double now) {
        advance(now);
        double rest = hits;
        for (int i = slots.size() - 1; i >= 0 && rest < 0; i--) {
            double back = Math.min(-rest, slots.get(i).hits);
            slots.get(i).hits -= back;
            rest += back;
        }
        if (window == 0) {
            return;
        } else if (Algorithm.isBucket(algorithm) || rest <= 0) {
            draining = Math.max(draining + rest, 0);
            return;
        }
        boolean fixed = algorithm == Algorithm.FIXED_WINDOW;
        double windows = Math.floor((now - windowEnd) / window) + 1;
        double end = fixed && windowEnd > 0 ? windowEnd + windows * window : now + window;
        if (fixed && !slots.isEmpty()) {
            slots.getLast().hits += rest;
        } else {
            addSlot(end, rest, SLOT_SHARE);
        }
    }

    Held hold(double places, double ttl, double now) {
        advance(now);
        Held permit = new Held(this, places, ttl, now);
        permits.add(permit);
        return permit;
    }

    void release(Held permit) {
        permits.remove(permit);
    }

    /** Adds the numbers of a limit's status to the fields of a verdict. */
    void describe(Map<String, Object> fields, double now) {
        double used = used(now);
        double lastExpiry =
                permits.stream().mapToDouble(permit -> permit.expires).max().orElse(0);
        fields.put("algorithm", algorithm == null ? "" : algorithm.jsonName);
        fields.put("limit", limit);
        fields.put("window", window);
        fields.put("remaining", Math.floor(Math.max(limit - used + TOLERANCE, 0)));
        fields.put("reset", permits.isEmpty() ? timeToFree(used, now) : lastExpiry - now);
    }

    /** Returns the used share of the limit, and 2 while a denial holds. */
    double pressure(double now) {
        return now < deniedUntil ? 2 : Math.min(used(now) / Math.max(limit, 1), 1);
    }

    private double rate() {
        return window > 0 ? limit / window : 0;
    }

    private void advance(double now) {
        draining = Math.max(draining - (now - drainedAt) * rate(), 0);
        drainedAt = now;
        slots.removeIf(slot -> slot.end <= now);
        permits.removeIf(permit -> permit.expires <= now);
    }

    private double used(double now) {
        advance(now);
        double used = draining;
        for (Slot slot : slots) {
            used += slot.hits;
        }
        for (Held permit : permits) {
            used += permit.places;
        }
        return used;
    }

    /** Returns the time until so many of the used hits have come back. It follows a call of advance. */
    private double timeToFree(double hits, double now) {
        if (!permits.isEmpty() && hits > TOLERANCE) {
            return permits.stream().mapToDouble(permit -> permit.expires).min().orElse(now) - now;
        }
        double wait = 0;
        double rest = hits;
        for (Slot slot : slots) {
            if (rest <= Math.min(draining, (slot.end - now) * rate()) + TOLERANCE) {
                break;
            }
            wait = slot.end - now;
            rest -= slot.hits;
        }
        return rest > TOLERANCE && rate() > 0 ? Math.max(wait, rest / rate()) : wait;
    }

    /** Returns whether the policy has another limit for the same period than at the last verdict. */
    boolean isEdited(KnownLimit known) {
        return stated != known.limit && Math.abs(window - known.window) <= MONTH_SPREAD * window;
    }
}
