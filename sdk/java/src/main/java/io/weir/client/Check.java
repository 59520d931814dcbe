package io.weir.client;

import io.weir.client.internal.Addresses;
import io.weir.client.internal.Json;
import io.weir.client.internal.Rate;
import java.net.InetAddress;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * What to decide: attributes for the nodes' policies, or a key with a limit in code. It is immutable.
 *
 * <pre>{@code
 * Check.of(Map.of("user", name)).hits(20)
 * Check.limit(name, "10/m").name("exports")
 * }</pre>
 */
public final class Check {
    static final long MAX_HITS = 0xffff_ffffL;
    private static final Pattern NAME = Pattern.compile("[\\w.:-]{1,64}");

    /** How a limit counts. */
    public enum Algorithm {
        /** Refills steadily, and admits bursts. */
        TOKEN_BUCKET,
        /** Spaces requests evenly, and tells each how long to wait. */
        LEAKY_BUCKET,
        /** Counts in windows of a fixed grid. */
        FIXED_WINDOW,
        /** Weighs the previous window into the current one. */
        SLIDING_WINDOW,
        /** Remembers every hit of the window. */
        SLIDING_LOG,
        /** Counts permits that are held at once. The rate "2/m" is two permits that expire after a minute. */
        CONCURRENCY;

        private static final List<Algorithm> ALL = List.of(values());

        final String jsonName = name().toLowerCase(Locale.ROOT);

        /** Returns null for a name that only a later node knows. */
        static @Nullable Algorithm named(String jsonName) {
            for (Algorithm algorithm : ALL) {
                if (algorithm.jsonName.equals(jsonName)) {
                    return algorithm;
                }
            }
            return null;
        }

        static boolean isBucket(@Nullable Algorithm algorithm) {
            return algorithm == TOKEN_BUCKET || algorithm == LEAKY_BUCKET;
        }
    }

    final Map<String, String> attributes;
    final @Nullable InlineLimit limit;
    final long hits;

    Check(Map<String, String> attributes, @Nullable InlineLimit limit, long hits) {
        this.attributes = attributes;
        this.limit = limit;
        this.hits = hits;
    }

    /**
     * Returns a check that policies decide. A value is a string, a number, a boolean, an enum or a UUID. One that is
     * null or empty is left out, and one of more than 2,048 bytes is hashed.
     */
    public static Check of(Map<String, ? extends @Nullable Object> attributes) {
        return new Check(Attributes.of(attributes), null, 1);
    }

    /** Returns the key by which a filter with a rate counts an IP address, as for {@link Weir#reset}. */
    public static String addressKey(String address) {
        InetAddress parsed = Addresses.parseRemote(address);
        if (parsed == null) {
            throw new IllegalArgumentException(Json.quote(address) + " is not an IP address");
        }
        return Addresses.key(parsed);
    }

    /**
     * Returns a check of a key against a rate such as "10/m" or "100/15m", by default in a sliding window.
     *
     * @throws IllegalArgumentException if the rate is malformed
     */
    public static Check limit(String key, String rate) {
        InlineLimit limit =
                new InlineLimit(Attributes.shortKey(key), Rate.parse(rate), "", Algorithm.SLIDING_WINDOW, 0, false);
        return new Check(Map.of(), limit, 1);
    }

    /** Returns this check with a cost from 0 to 4,294,967,295. The default is 1. */
    public Check hits(long hits) {
        if (hits < 0 || hits > MAX_HITS) {
            throw new IllegalArgumentException("hits is " + hits + ": give a number from 0 to " + MAX_HITS);
        }
        return new Check(attributes, limit, hits);
    }

    /**
     * Returns this limit in code with a name. Checks with the same name and key share a count. The default name is made
     * of the algorithm and the rate.
     */
    public Check name(String name) {
        InlineLimit old = limitFor("a name");
        return with(new InlineLimit(
                old.key(), old.rate(), checkedName("name", name), old.algorithm(), old.burst(), old.firstHit()));
    }

    /** Returns this limit in code with another algorithm. */
    public Check algorithm(Algorithm algorithm) {
        InlineLimit old = limitFor("an algorithm");
        return with(new InlineLimit(old.key(), old.rate(), old.ownName(), algorithm, old.burst(), old.firstHit()));
    }

    /** Returns this token or leaky bucket in code with the most hits at once. The default is the rate's count. */
    public Check burst(long burst) {
        InlineLimit old = limitFor("a burst");
        if (burst < 1) {
            throw new IllegalArgumentException("the burst is " + burst + ": give at least 1");
        }
        return with(new InlineLimit(old.key(), old.rate(), old.ownName(), old.algorithm(), burst, old.firstHit()));
    }

    /**
     * Returns this limit in code as a fixed window that begins with the key's first hit, and not on the clock's grid.
     */
    public Check anchorAtFirstHit() {
        InlineLimit old = limitFor("an anchor");
        return with(new InlineLimit(old.key(), old.rate(), old.ownName(), Algorithm.FIXED_WINDOW, old.burst(), true));
    }

    private Check with(InlineLimit other) {
        return new Check(attributes, other, hits);
    }

    static String checkedName(String what, String name) {
        if (!NAME.matcher(name).matches()) {
            throw new IllegalArgumentException(
                    "the " + what + " is " + Json.quote(name) + ": give 1 to 64 characters of A-Z a-z 0-9 _ . : -");
        }
        return name;
    }

    InlineLimit limitFor(String what) {
        if (limit == null) {
            throw new IllegalArgumentException(what + " needs a limit in code: use Check.limit, or change the policy");
        }
        return limit;
    }

    /** Returns the fields of JSON that say what is counted. */
    String subject(String domain) {
        return "\"domain\":\"" + domain + "\"," + (limit == null ? Attributes.json(attributes) : limit.json());
    }

    /** Returns those fields with the hits. */
    String fields(String domain) {
        if (hits == 1) {
            return subject(domain);
        }
        return (hits == 0 ? "\"free\":true," : "\"hits\":" + hits + ",") + subject(domain);
    }
}
