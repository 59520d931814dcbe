package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** What a request has cost, by cost attribute. The name "" stands for its hits, and "*" for all other attributes. */
record Costs(Map<String, Double> amounts) {
    static final Costs NOTHING = new Costs(Map.of("", 0.0));

    static Costs of(Map<String, ? extends Number> costs) {
        Map<String, Double> amounts = new TreeMap<>();
        costs.forEach((name, amount) -> amounts.put(name, amount.doubleValue()));
        if (amounts.isEmpty()
                || !amounts.values().stream().allMatch(amount -> amount >= 0 && Double.isFinite(amount))) {
            throw new IllegalArgumentException("the cost is " + costs + ": give numbers that are not negative");
        }
        amounts.computeIfPresent("", (name, hits) -> Math.ceil(hits));
        return new Costs(amounts);
    }

    /** Returns the fields of a settlement. */
    String fields() {
        List<String> fields = new ArrayList<>();
        List<String> named = new ArrayList<>();
        amounts.forEach((name, amount) -> {
            if (name.isEmpty()) {
                fields.add("\"hits\":" + Json.decimal(amount));
            } else {
                named.add(Json.quote(name) + ":" + Json.decimal(amount));
            }
        });
        if (!named.isEmpty()) {
            fields.add("\"costs\":{" + String.join(",", named) + "}");
        }
        return String.join(",", fields);
    }
}
