package io.weir.client;

import io.weir.client.Check.Algorithm;
import io.weir.client.internal.Json;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** What one limit says of a request. It is immutable. */
public final class LimitStatus {
    final boolean allowed;
    final String policy;
    final String name;
    final @Nullable Algorithm algorithm;
    final long limit;
    final long remaining;
    final double reset;

    /** It is -1 if the request never fits. */
    final double retryAfter;

    final double window;
    final boolean shadow;
    final String permit;

    LimitStatus(Json json) {
        allowed = json.flag("allowed");
        policy = json.text("policy");
        name = json.text("limit_name");
        algorithm = Algorithm.named(json.text("algorithm"));
        limit = (long) json.number("limit");
        remaining = (long) json.number("remaining");
        reset = json.number("reset");
        retryAfter = json.number("retry_after");
        window = json.number("window");
        shadow = json.text("mode").equals("shadow");
        permit = json.text("permit");
    }

    /** Returns whether this limit had room. */
    public boolean allowed() {
        return allowed;
    }

    /** Returns the name of the policy, which is "_inline" for a limit in code. */
    public String policy() {
        return policy;
    }

    /** Returns the name of the limit within its policy. */
    public String name() {
        return name;
    }

    /** Returns how the limit counts, or null if this client does not know that algorithm. */
    public @Nullable Algorithm algorithm() {
        return algorithm;
    }

    /** Returns the most hits that can be had at once. */
    public long limit() {
        return limit;
    }

    /** Returns the hits that would still fit now. */
    public long remaining() {
        return remaining;
    }

    /** Returns the time until the whole limit is available, if no further request comes. */
    public Duration reset() {
        return Time.duration(reset);
    }

    /** Returns the time until the request would fit. It is zero if it has fitted, and empty if it never will. */
    public Optional<Duration> retryAfter() {
        return retryAfter < 0 ? Optional.empty() : Optional.of(Time.duration(retryAfter));
    }

    /** Returns the time in which the whole limit comes back. It is zero for permits and prepaid balances. */
    public Duration window() {
        return Time.duration(window);
    }

    /** Returns whether the policy only records its denials. */
    public boolean isShadow() {
        return shadow;
    }

    @Override
    public String toString() {
        return policy + "/" + name + " has " + remaining + " of " + limit + " left";
    }
}
