package io.weir.client.servlet;

import io.weir.client.Weir;
import jakarta.servlet.http.HttpServletRequest;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** A function that gives a key or an attribute. It warns if none of the first requests has a value. */
final class Hook {
    private static final int FIRST_REQUESTS = 20;

    private final Weir weir;
    private final String warning;
    private final Function<HttpServletRequest, ? extends @Nullable Object> function;

    /** It is 0 once a request has had a value. */
    private final AtomicInteger untilWarning = new AtomicInteger(FIRST_REQUESTS);

    Hook(Weir weir, String what, String effect, Function<HttpServletRequest, ? extends @Nullable Object> function) {
        this.weir = weir;
        this.warning = "none of the first " + FIRST_REQUESTS + " requests had " + what + ", so " + effect;
        this.function = function;
    }

    /** Returns null in place of an empty string, and of the description of a principal without a name. */
    @Nullable
    Object valueOf(HttpServletRequest request) {
        Object value = function.apply(request);
        if (value != null && !value.equals("") && !RequestAttributes.describesPrincipal(value, request, weir)) {
            untilWarning.lazySet(0);
            return value;
        }
        int left = untilWarning.getAndUpdate(count -> Math.max(count - 1, 0));
        if (left == 1) {
            weir.warn(warning);
        }
        return null;
    }
}
