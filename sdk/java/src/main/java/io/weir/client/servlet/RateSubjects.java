package io.weir.client.servlet;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.internal.Addresses;
import io.weir.client.internal.Rate;
import jakarta.servlet.http.HttpServletRequest;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/** The checks of a limit in code: one for each rate, by the request's key. */
final class RateSubjects implements Subjects {
    private static final int MAX_RATES = 8;

    private final Weir weir;

    /** Gives the checks for a request and its key. */
    private final BiFunction<HttpServletRequest, String, List<Check>> rates;

    private final @Nullable Hook key;

    RateSubjects(Weir weir, BiFunction<HttpServletRequest, String, List<Check>> rates, @Nullable Hook key) {
        this.weir = weir;

        this.rates = rates;
        this.key = key;
    }

    /** Returns a check for each rate, with the period in its name, as in the other SDKs. */
    static List<Check> byPeriod(String name, List<String> rates, String key) {
        Map<Long, Check> byPeriod = new LinkedHashMap<>();
        for (String rate : rates) {
            long period = Rate.parse(rate).periodMillis();
            byPeriod.put(period, Check.limit(key, rate).name(name + ":" + period + "ms"));
        }
        if (rates.isEmpty() || rates.size() > MAX_RATES || byPeriod.size() < rates.size()) {
            throw new IllegalArgumentException(
                    "the rates are " + rates + ": give 1 to " + MAX_RATES + ", each with another period");
        }
        return List.copyOf(byPeriod.values());
    }

    @Override
    public List<Check> checksOf(HttpServletRequest request) {
        Object own = key == null ? RequestAttributes.user(request, weir) : key.valueOf(request);
        String who = own == null || own.equals("")
                ? Addresses.key(RequestAttributes.address(request, weir))
                : own.toString();
        return rates.apply(request, who);
    }
}
