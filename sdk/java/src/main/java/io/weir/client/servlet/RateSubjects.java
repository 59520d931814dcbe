package io.weir.client.servlet;

import io.weir.client.Check;
import io.weir.client.Weir;
import io.weir.client.internal.Addresses;
import io.weir.client.internal.Rate;
import jakarta.servlet.http.HttpServletRequest;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The checks of a limit in code, by the request's key.
 *
 * @param limits gives the checks of a key
 */
record RateSubjects(
        Weir weir,
        Function<String, List<Check>> limits,
        @Nullable Hook key) implements Subjects {
    private static final int MAX_RATES = 8;

    /** Checks a name and its rates. As in the other SDKs, each of several rates has its period in its name. */
    static Function<String, List<Check>> limits(String name, String... rates) {
        Map<String, String> byName = new LinkedHashMap<>();
        for (String rate : rates) {
            String own =
                    rates.length == 1 ? name : name + ":" + Rate.parse(rate).periodMillis() + "ms";
            var _ = Check.limit("key", rate).name(own); // it throws if the name or the rate is malformed
            byName.put(own, rate);
        }
        if (rates.length == 0 || rates.length > MAX_RATES || byName.size() < rates.length) {
            throw new IllegalArgumentException(
                    "the rates are " + List.of(rates) + ": give 1 to " + MAX_RATES + ", each with another period");
        }
        return key -> byName.entrySet().stream()
                .map(limit -> Check.limit(key, limit.getValue()).name(limit.getKey()))
                .toList();
    }

    @Override
    public List<Check> checksOf(HttpServletRequest request) {
        Object own = key == null ? RequestAttributes.user(request, weir) : key.valueOf(request);
        boolean isAnonymous = own == null || own.equals("");
        return limits.apply(
                isAnonymous ? Addresses.key(RequestAttributes.address(request, weir)) : String.valueOf(own));
    }
}
