package io.weir.client.servlet;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.Check.Algorithm;
import io.weir.client.LimitStatus;
import io.weir.client.Verdict;
import io.weir.client.internal.Json;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** Writes the responses to requests that do not pass, as the Go package httpverdict does. */
final class Denials {
    private static final String TYPES = "https://iana.org/assignments/http-problem-types#";
    private static final long DAY = 86400;
    /** The seconds for which a client should sleep at most. */
    private static final long LONGEST_RETRY = 120;

    private record Unit(long seconds, String article, String name) {}

    private static final List<Unit> UNITS = List.of(
            new Unit(DAY, "a", "day"),
            new Unit(3600, "an", "hour"),
            new Unit(60, "a", "minute"),
            new Unit(1, "a", "second"));

    private Denials() {}

    static void writeMalformed(HttpServletResponse response) throws IOException {
        response.setStatus(400);
        writeProblem(
                response,
                "about:blank",
                "Bad request",
                "the path or an attribute of the request is malformed",
                List.of());
    }

    static void writeMisconfigured(HttpServletResponse response) throws IOException {
        response.setStatus(500);
        String detail = "the rate limit of this service is misconfigured: its log has the cause";
        writeProblem(response, "about:blank", "Internal server error", detail, List.of());
    }

    static void writeUnavailable(HttpServletResponse response) throws IOException {
        response.setStatus(503);
        response.setHeader("Retry-After", "1");
        writeProblem(
                response,
                TYPES + "temporary-reduced-capacity",
                "Temporarily reduced capacity",
                "the request cannot be counted at the moment, and its policy admits nothing uncounted",
                List.of());
    }

    /** Sets the status and the headers of a denial by a limit or a list. */
    static void writeHead(HttpServletResponse response, Verdict verdict) {
        response.setStatus(verdict.response().map(Verdict.Response::status).orElse(429));
        RateLimitFields.add(response, verdict);
        long wait = RateLimitFields.retryAfter(verdict);
        if (wait > 0) {
            response.setHeader("Retry-After", Long.toString(wait));
        }
        if (wait == 0 || wait > LONGEST_RETRY) {
            response.setHeader("X-Should-Retry", "false");
        }
        // Containers send each character of a header as one byte.
        verdict.response()
                .ifPresent(own -> own.headers()
                        .forEach((name, value) ->
                                response.setHeader(name, new String(value.getBytes(UTF_8), ISO_8859_1))));
    }

    /** Writes the body of such a denial. It speaks of requests only if the limit is known to count those. */
    static void writeBody(HttpServletResponse response, Verdict verdict, boolean countsRequests) throws IOException {
        Optional<Verdict.Response> own =
                verdict.response().filter(given -> !given.body().isEmpty());
        if (own.isPresent()) {
            write(response, own.get().contentType(), own.get().body());
            return;
        }
        List<String> violated = new ArrayList<>();
        for (RateLimitFields.Named named : RateLimitFields.named(verdict)) {
            if (!named.limit().allowed()) {
                violated.add(named.name());
            }
        }
        writeProblem(
                response, TYPES + "quota-exceeded", "Too many requests", detail(verdict, countsRequests), violated);
    }

    private static String detail(Verdict verdict, boolean countsRequests) {
        long wait = RateLimitFields.retryAfter(verdict);
        List<LimitStatus> limits = RateLimitFields.enforcing(verdict);
        LimitStatus limit = limits.isEmpty() ? null : limits.getFirst();
        if (limit == null || limit.limit() == 0) {
            return wait > 0
                    ? "requests like this one are not admitted at present: try again in " + waitInWords(wait)
                    : "requests like this one are not admitted: it will not help to repeat it";
        } else if (wait > 0) {
            return "the limit of " + limitInWords(limit, countsRequests) + " is reached: try again in "
                    + waitInWords(wait);
        } else if (limit.algorithm() == Algorithm.FIXED_WINDOW && limit.window().isZero()) {
            return "the prepaid balance has " + limit.remaining() + " left, less than this request needs: add credit";
        }
        return "the limit admits " + limit.limit()
                + " at once, less than this request needs: it will not help to repeat it";
    }

    private static String limitInWords(LimitStatus limit, boolean countsRequests) {
        long window = RateLimitFields.window(limit);
        long count = RateLimitFields.quota(limit);
        String amount = countsRequests ? plural(count, "request") : Long.toString(count);
        if (window <= 0) {
            return amount + " at once";
        } else if (limit.algorithm() == Algorithm.FIXED_WINDOW && window >= 27 * DAY && window <= 32 * DAY) {
            return amount + " a month";
        }
        Unit unit = largestUnit(candidate -> window % candidate.seconds == 0);
        return amount
                + (window == unit.seconds
                        ? " " + unit.article + " " + unit.name
                        : " in " + plural(window / unit.seconds, unit.name));
    }

    private static String waitInWords(long wait) {
        Unit unit = largestUnit(candidate -> wait >= 2 * candidate.seconds);
        return plural((wait + unit.seconds - 1) / unit.seconds, unit.name);
    }

    private static Unit largestUnit(Predicate<Unit> suits) {
        for (Unit unit : UNITS) {
            if (suits.test(unit)) {
                return unit;
            }
        }
        return UNITS.getLast();
    }

    private static String plural(long count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }

    private static void writeProblem(
            HttpServletResponse response, String type, String title, String detail, List<String> violated)
            throws IOException {
        String policies = violated.isEmpty() ? "" : ",\"violated-policies\":" + Json.quote(violated);
        String quoted = Json.quote(detail);
        String error = ",\"error\":{\"message\":" + quoted + "}";
        write(
                response,
                "application/problem+json",
                "{\"type\":\"" + type + "\",\"title\":\"" + title + "\",\"status\":" + response.getStatus()
                        + ",\"detail\":" + quoted + policies + error + "}\n");
    }

    private static void write(HttpServletResponse response, String contentType, String body) throws IOException {
        response.setContentType(contentType);
        response.getOutputStream().write(body.getBytes(UTF_8));
    }
}
