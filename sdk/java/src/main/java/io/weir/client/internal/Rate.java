package io.weir.client.internal;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A rate such as "10/m". */
public record Rate(long count, long periodMillis) {
    private static final Pattern RATE =
            Pattern.compile("(\\d[\\d_]{0,17})/(?:(second|minute|hour|day|week|sec|min|hr|[smhdw])"
                    + "|((?:\\d{1,9}(?:ms|sec|min|hr|[smhdw])){1,6}))");
    private static final Pattern PART = Pattern.compile("(\\d+)(\\D+)");

    /** Nodes refuse more. */
    private static final long MAX_COUNT = 1_000_000_000_000L;

    private static final long MAX_PERIOD_MILLIS = 366 * 86_400_000L;

    /** Parses a rate, or throws {@link IllegalArgumentException}. */
    public static Rate parse(String text) {
        Matcher rate = RATE.matcher(text);
        long period = 0;
        if (rate.matches()) {
            Matcher part = PART.matcher(
                    rate.group(2) == null ? rate.group(3) : "1" + rate.group(2).charAt(0));
            while (part.find()) {
                period += Long.parseLong(part.group(1)) * millisOf(part.group(2));
            }
        }
        if (period == 0) {
            throw new IllegalArgumentException(
                    Json.quote(text) + " is not a rate: write 10/s, 100/15m or 1000/day, and use a policy for months");
        }
        long count = Long.parseLong(rate.group(1).replace("_", ""));
        if (count > MAX_COUNT || period > MAX_PERIOD_MILLIS) {
            throw new IllegalArgumentException("the rate " + text + " is beyond " + MAX_COUNT + " hits or 366 days");
        }
        return new Rate(count, period);
    }

    private static long millisOf(String unit) {
        return switch (unit) {
            case "ms" -> 1;
            case "s", "sec" -> 1000;
            case "m", "min" -> 60_000;
            case "h", "hr" -> 3_600_000;
            case "d" -> 86_400_000;
            default -> 604_800_000;
        };
    }
}
