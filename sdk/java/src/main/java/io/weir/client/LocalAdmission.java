package io.weir.client;

import io.weir.client.internal.Json;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** A request that was admitted without a node. A settlement changes what is counted and reported of it. */
final class LocalAdmission {
    private final Object lock;
    private final Backlog backlog;
    private final Check estimate;
    private final List<Charge> charges;
    private final double at = Time.now();
    private Check counted;
    private @Nullable Costs settled;
    private Backlog.@Nullable Report report;

    /** The caller holds the lock. */
    LocalAdmission(Object lock, Backlog backlog, Check estimate, List<Charge> charges, Outcome failure) {
        this.lock = lock;
        this.backlog = backlog;
        this.estimate = estimate;
        this.charges = charges;
        counted = estimate;
        queueReport(failure.countedId(), failure.countedId().isEmpty() ? at : failure.began());
    }

    void settle(Costs costs) {
        synchronized (lock) {
            if (costs.equals(settled)) {
                return;
            }
            settled = costs;
            Check actual = withCosts(costs);
            for (Charge charge : charges) {
                charge.count().take(charge.limit().cost(actual) - charge.limit().cost(counted), Time.now());
            }
            if (report != null) {
                backlog.withdraw(report, counted.hits);
            }
            counted = actual;
            queueReport("", at);
        }
    }

    private void queueReport(String checkId, double time) {
        boolean onlyPermits = !charges.isEmpty()
                && charges.stream().allMatch(charge -> charge.limit().isConcurrency());
        if (!onlyPermits) {
            report = backlog.add(counted, charges, time, checkId);
        }
    }

    /** Returns the check that would have had some costs. */
    private Check withCosts(Costs costs) {
        Map<String, Double> amounts = new HashMap<>(costs.amounts());
        Map<String, String> attributes = new LinkedHashMap<>(estimate.attributes);
        TreeMap<String, Double> prices = new TreeMap<>();
        charges.forEach(charge -> prices.putAll(charge.limit().weights));
        prices.keySet().removeIf(name -> !amounts.containsKey(name) && !attributes.containsKey(name));
        Double hits = amounts.remove("");
        if (hits != null && amounts.isEmpty() && !prices.isEmpty()) {
            // One number is the cost of the attributes.
            amounts.put("*", 0.0);
            amounts.put(prices.firstKey(), hits / Math.max(prices.firstEntry().getValue(), 1e-9));
            hits = hits == 0 ? hits : null;
        }
        Double rest = amounts.remove("*");
        if (rest != null) {
            prices.keySet().forEach(name -> amounts.putIfAbsent(name, rest));
        }
        amounts.forEach((name, amount) -> {
            boolean whole =
                    charges.stream().anyMatch(charge -> charge.limit().weights.equals(Map.of(name, 1.0)));
            attributes.put(name, Json.decimal(whole ? Math.ceil(amount) : amount));
        });
        long actualHits = hits == null ? estimate.hits : Math.min(hits.longValue(), Check.MAX_HITS);
        return new Check(attributes, estimate.limit, actualHits);
    }
}
