package io.weir.client;

import io.weir.client.Check.Algorithm;
import io.weir.client.internal.Amounts;
import io.weir.client.internal.Json;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** A limit of a known policy, with the numbers that it has for a key without overrides. */
final class KnownLimit {
    final String name;
    final @Nullable Algorithm algorithm;
    final double limit;
    final double window;
    final boolean prepaid;
    final boolean metered;

    /** The price of each cost attribute. */
    final Map<String, Double> weights = new TreeMap<>();

    /** The time for which a permit lasts. Without rules, it is the longest that verdicts have shown. */
    double ttl;

    private final @Nullable Double fixedCost;
    private final Json described;

    KnownLimit(Json described, String name, @Nullable Algorithm algorithm) {
        this.name = name;
        this.algorithm = algorithm;
        this.described = described;
        limit = described.number("limit");
        window = described.number("window");
        ttl = described.number("ttl");
        prepaid = described.flag("prepaid");
        metered = described.flag("metered");
        fixedCost = described.has("fixed_cost") ? described.number("fixed_cost") : null;
        Json prices = described.object("weights");
        prices.names().forEach(attribute -> weights.put(attribute, prices.number(attribute)));
    }

    static KnownLimit of(InlineLimit inline) {
        double count = (double) inline.rate().count();
        double period = inline.rate().periodMillis() / 1000.0;
        boolean hasBurst = Algorithm.isBucket(inline.algorithm()) && count > 0 && inline.burst() > 0;
        double most = hasBurst ? (double) inline.burst() : count;
        double window = inline.algorithm() == Algorithm.CONCURRENCY || count == 0 ? 0 : period * most / count;
        KnownLimit known =
                new KnownLimit(Json.of(Map.of("limit", most, "window", window)), inline.name(), inline.algorithm());
        known.ttl = period;
        return known;
    }

    /** Reports whether a description and its status have this limit. Its place differs among verdicts. */
    boolean isCurrent(Json newer, LimitStatus status) {
        return name.equals(status.name) && algorithm == status.algorithm && described.equalsExcept("place", newer);
    }

    boolean isConcurrency() {
        return algorithm == Algorithm.CONCURRENCY;
    }

    /** Returns what a check costs this limit. A cost that nodes would refuse is infinite. */
    double cost(Check check) {
        if (fixedCost != null) {
            return fixedCost;
        }
        double total = 0;
        boolean weighted = false;
        for (Map.Entry<String, Double> weight : weights.entrySet()) {
            String amount = check.attributes.get(weight.getKey());
            if (amount != null) {
                weighted = true;
                total += Amounts.parse(amount) * weight.getValue();
            }
        }
        if (!weighted) {
            return (double) check.hits;
        }
        return Double.isFinite(total) ? Math.max(Math.ceil(total - Count.TOLERANCE), 0) : Double.POSITIVE_INFINITY;
    }
}
