package io.weir.client.servlet;

import io.weir.client.Check.Algorithm;
import io.weir.client.LimitStatus;
import io.weir.client.Verdict;
import jakarta.servlet.http.HttpServletResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;

/** Writes RateLimit and RateLimit-Policy as the Go package httpverdict does. sdk/test/cases.json keeps the two equal. */
final class RateLimitFields {
    /** The seconds to wait for a permit that another request will release. */
    private static final long PERMIT_WAIT = 2;

    private static final int MAX_LIMITS = 8;
    private static final int MAX_FIELD = 800;

    /** The order in which limits with the same name are numbered. */
    private static final Comparator<Named> NUMBERING = Comparator.comparing((Named named) -> named.limit.window())
            .thenComparingLong(named -> named.limit.limit())
            .thenComparing(Named::name);

    record Named(String name, LimitStatus limit) {}

    private RateLimitFields() {}

    /** Adds the limits of a verdict before those of earlier limiters, whose names it does not use again. */
    static void add(HttpServletResponse response, Verdict verdict) {
        String earlier = Objects.requireNonNullElse(response.getHeader("RateLimit"), "");
        long retryAfter = retryAfter(verdict);
        String policies = "";
        String limits = "";
        for (Named named : named(verdict)) {
            String name = earlier.isEmpty() ? named.name : unusedName(named.name, earlier + limits);
            String start = policies.isEmpty() ? "\"" : ", \"";
            String morePolicies = policies + start + name + "\"" + policyItem(named.limit);
            String moreLimits = limits + start + name + "\"" + limitItem(named.limit, retryAfter);
            if (morePolicies.length() > MAX_FIELD || moreLimits.length() > MAX_FIELD) {
                break;
            }
            policies = morePolicies;
            limits = moreLimits;
        }
        if (!policies.isEmpty()) {
            prepend(response, "RateLimit-Policy", policies);
            prepend(response, "RateLimit", limits);
        }
    }

    /** Returns the enforcing limits with names that are unique in any letter case. */
    static List<Named> named(Verdict verdict) {
        List<LimitStatus> limits = enforcing(verdict);
        List<Named> plain = new ArrayList<>(limits.size());
        for (LimitStatus limit : limits) {
            plain.add(new Named(plainName(limit, limits), limit));
        }
        List<Named> unique = new ArrayList<>(limits.size());
        for (int i = 0; i < Math.min(plain.size(), MAX_LIMITS); i++) {
            Named own = plain.get(i);
            int number = 1;
            for (int j = 0; j < plain.size(); j++) {
                if (j != i && plain.get(j).name.equalsIgnoreCase(own.name)) {
                    int order = NUMBERING.compare(plain.get(j), own);
                    number += order < 0 || (order == 0 && j < i) ? 1 : 0;
                }
            }
            unique.add(number > 1 ? new Named(own.name + "#" + number, own.limit) : own);
        }
        return unique;
    }

    /** Returns the limits that are not in shadow mode, beginning with the deciding one. */
    static List<LimitStatus> enforcing(Verdict verdict) {
        List<LimitStatus> limits = new ArrayList<>(verdict.limits());
        limits.removeIf(LimitStatus::isShadow);
        return limits;
    }

    /** Returns the name of a limit's policy, and also its own if that policy has several limits. */
    private static String plainName(LimitStatus limit, List<LimitStatus> all) {
        for (LimitStatus other : all) {
            if (other.policy().equals(limit.policy()) && !other.name().equals(limit.name())) {
                return limit.policy() + "/" + limit.name();
            }
        }
        return limit.policy();
    }

    /** Returns the seconds of Retry-After, or 0 if there is none. */
    static long retryAfter(Verdict verdict) {
        long wait = verdict.allowed()
                ? 0
                : verdict.retryAfter().map(time -> wholeSeconds(seconds(time))).orElse(0L);
        if (wait == 0 || verdict.reason() != Verdict.Reason.LIMITED) {
            return wait;
        }
        List<LimitStatus> denying = enforcing(verdict);
        denying.removeIf(LimitStatus::allowed);
        if (denying.isEmpty() || !hasPermits(denying.get(0))) {
            return wait;
        }
        return denying.stream()
                .filter(limit -> !hasPermits(limit))
                .mapToLong(RateLimitFields::timeToMoreQuota)
                .reduce(Math.min(wait, PERMIT_WAIT), Math::max);
    }

    private static boolean hasPermits(LimitStatus limit) {
        return limit.algorithm() == Algorithm.CONCURRENCY && limit.limit() > 0;
    }

    /** Returns the window in whole seconds. */
    static long window(LimitStatus limit) {
        return (long) Math.ceil(seconds(limit.window()));
    }

    /** Returns the hits that come back in a window of whole seconds, or the limit if it has no window. */
    static long quota(LimitStatus limit) {
        double window = seconds(limit.window());
        if (window <= 0) {
            return limit.limit();
        }
        double exact = limit.limit() * (Math.ceil(window) / window);
        double rounding = exact / (window * 1e9); // the window is rounded to a nanosecond
        return (long) (Math.ceil(exact) - exact <= rounding ? Math.ceil(exact) : Math.floor(exact));
    }

    private static void prepend(HttpServletResponse response, String field, String value) {
        String earlier = response.getHeader(field);
        response.setHeader(field, earlier == null ? value : value + ", " + earlier);
    }

    private static String unusedName(String name, String items) {
        String used = items.toLowerCase(Locale.ROOT);
        String unused = name;
        for (int number = 2; used.contains('"' + unused.toLowerCase(Locale.ROOT) + '"'); number++) {
            unused = name.split("#", 2)[0] + "#" + number;
        }
        return unused;
    }

    private static String policyItem(LimitStatus limit) {
        if (window(limit) > 0) {
            return ";q=" + quota(limit) + ";w=" + window(limit);
        }
        return ";q=" + limit.limit()
                + (limit.algorithm() == Algorithm.CONCURRENCY ? ";qu=\"concurrent-requests\"" : "");
    }

    private static String limitItem(LimitStatus limit, long retryAfter) {
        long left = Math.max(Math.min(limit.remaining(), limit.limit()), 0);
        long more = timeToMoreQuota(limit);
        long window = limit.algorithm() == Algorithm.CONCURRENCY || limit.limit() == 0 ? 0 : more;
        if (limit.allowed() && limit.algorithm() != Algorithm.CONCURRENCY && limit.limit() > 0) {
            double paced = seconds(limit.window()) * left / limit.limit();
            window = (long) Math.ceil(Math.max(more > 0 ? (double) more : seconds(limit.reset()), paced));
        }
        return ";r=" + left + time("t", more, retryAfter) + ";a=" + left + time("w", window, retryAfter);
    }

    /** Returns a parameter, unless its time is unknown or later than Retry-After. */
    private static String time(String name, long seconds, long retryAfter) {
        return seconds > 0 && (retryAfter == 0 || seconds <= retryAfter) ? ";" + name + "=" + seconds : "";
    }

    /** Returns 0 if that time is not known. */
    private static long timeToMoreQuota(LimitStatus limit) {
        double reset = seconds(limit.reset());
        boolean isBucket = limit.algorithm() == Algorithm.TOKEN_BUCKET || limit.algorithm() == Algorithm.LEAKY_BUCKET;
        if (!limit.allowed() && limit.retryAfter().isPresent()) {
            return wholeSeconds(seconds(limit.retryAfter().get()));
        } else if (limit.remaining() >= limit.limit()) {
            return 0;
        } else if (limit.algorithm() == Algorithm.FIXED_WINDOW && reset > 0) {
            return wholeSeconds(reset); // a prepaid balance has no reset
        } else if (!isBucket || limit.window().isZero()) {
            return 0;
        }
        return wholeSeconds(reset - seconds(limit.window()) / limit.limit() * (limit.limit() - limit.remaining() - 1));
    }

    private static double seconds(Duration time) {
        return time.toNanos() / 1e9;
    }

    private static long wholeSeconds(double seconds) {
        return Math.max((long) Math.ceil(seconds - 5e-10), 1);
    }
}
