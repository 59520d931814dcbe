package io.weir.client;

import io.weir.client.internal.Json;
import io.weir.client.internal.Rate;
import java.math.BigDecimal;

/** A limit in code. An empty name stands for the default, and a burst of 0 for the rate's count. */
record InlineLimit(String key, Rate rate, String ownName, Check.Algorithm algorithm, long burst, boolean firstHit) {
    /** The default is that of the other SDKs, so that they share a count. */
    String name() {
        String kind = firstHit ? "first_hit" : algorithm.jsonName;
        return ownName.isEmpty() ? kind + ":" + rate.count() + ":" + rate.periodMillis() + "ms" : ownName;
    }

    String json() {
        return "\"limit\":{\"key\":" + Json.quote(key) + ",\"name\":\"" + name() + "\",\"algorithm\":\""
                + algorithm.jsonName + "\",\"count\":" + rate.count() + ",\"period\":"
                + BigDecimal.valueOf(rate.periodMillis(), 3) + (burst > 0 ? ",\"burst\":" + burst : "")
                + (firstHit ? ",\"anchor\":\"first_hit\"" : "") + "}";
    }
}
