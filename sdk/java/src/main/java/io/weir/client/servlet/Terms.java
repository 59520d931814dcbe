package io.weir.client.servlet;

import java.util.Map;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * The options of a filter that decide what a request costs.
 *
 * @param counts says by the status whether a request counts
 * @param costFields the response's header for each cost attribute
 * @param hasOwnHits whether a function gives the hits of a request
 */
record Terms(@Nullable IntPredicate counts, Map<String, String> costFields, boolean reserve, boolean hasOwnHits) {
    /** Reports whether the cost of a check is only an estimate. */
    boolean estimates() {
        return reserve || !costFields.isEmpty();
    }

    boolean needsReservation() {
        return estimates() || counts != null;
    }
}
