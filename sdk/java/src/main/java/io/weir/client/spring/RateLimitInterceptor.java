package io.weir.client.spring;

import io.weir.client.internal.Digest;
import io.weir.client.internal.Rate;
import io.weir.client.servlet.WeirFilter;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.config.ConfigurableBeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.web.method.HandlerMethod;
import org.springframework.web.servlet.AsyncHandlerInterceptor;

/** Applies {@link RateLimit} after Spring has chosen a handler, so that no spelling of a path avoids it. */
final class RateLimitInterceptor implements AsyncHandlerInterceptor {
    /** The characters of a default name that say whose it is. A hash and a period follow, within 64. */
    private static final int READABLE_LENGTH = 32;

    private record Route(Class<?> controller, Method method) {}

    private final Supplier<WeirFilter.Builder> builders;
    private final ConfigurableBeanFactory beans;
    private final Map<Route, List<WeirFilter>> filters = new ConcurrentHashMap<>();
    private final Map<String, Set<Rate>> ratesByName = new ConcurrentHashMap<>();
    private final Map<String, String> headersByName = new ConcurrentHashMap<>();

    RateLimitInterceptor(Supplier<WeirFilter.Builder> builders, ConfigurableBeanFactory beans) {
        this.builders = builders;
        this.beans = beans;
    }

    /** Reports whether a handler has a limit. It throws if one is malformed. */
    boolean isLimited(HandlerMethod handler) {
        return !filtersOf(handler).isEmpty();
    }

    /** Returns the limits of a handler: that of its controller, and its own. */
    private List<WeirFilter> filtersOf(HandlerMethod handler) {
        return filters.computeIfAbsent(new Route(handler.getBeanType(), handler.getMethod()), route -> {
            RateLimit inherited = AnnotatedElementUtils.findMergedAnnotation(route.controller, RateLimit.class);
            RateLimit own = handler.getMethodAnnotation(RateLimit.class);
            List<WeirFilter> limits = new ArrayList<>();
            if (inherited != null) {
                limits.add(filter(inherited, route, "controller"));
            }
            if (own != null) {
                if (inherited != null && !own.name().isEmpty() && own.name().equals(inherited.name())) {
                    limits.clear(); // both are one count, for which the handler's options hold
                }
                limits.add(filter(own, route, "handler"));
            }
            return limits;
        });
    }

    @Override
    public boolean preHandle(HttpServletRequest request, HttpServletResponse response, Object handler)
            throws IOException {
        return WeirFilter.admitTogether(filtersOf(request, handler), request, response);
    }

    @Override
    public void afterConcurrentHandlingStarted(
            HttpServletRequest request, HttpServletResponse response, Object handler) {
        afterCompletion(request, response, handler, null);
    }

    @Override
    public void afterCompletion(
            HttpServletRequest request, HttpServletResponse response, Object handler, @Nullable Exception failure) {
        filtersOf(request, handler).forEach(filter -> filter.finish(request, failure != null));
    }

    private List<WeirFilter> filtersOf(HttpServletRequest request, Object handler) {
        boolean isErrorPage = request.getDispatcherType() == DispatcherType.ERROR;
        return !isErrorPage && handler instanceof HandlerMethod method ? filtersOf(method) : List.of();
    }

    private WeirFilter filter(RateLimit limit, Route route, String level) {
        try {
            String[] rates =
                    Stream.of(limit.value()).map(beans::resolveEmbeddedValue).toArray(String[]::new);
            String name = limit.name().isEmpty() ? defaultName(route, level) : limit.name();
            WeirFilter.Builder builder = builders.get().rate(name, rates);
            requireSameRates(name, rates);
            String header = Objects.requireNonNullElse(beans.resolveEmbeddedValue(limit.header()), "");
            requireSameHeader(name, header);
            if (!limit.header().isEmpty()) {
                builder.keyHeader(header);
            }
            int[] statuses = limit.countStatus();
            if (IntStream.of(statuses).anyMatch(status -> status < 100 || status > 599)) {
                throw new IllegalArgumentException("countStatus is " + Arrays.toString(statuses) + ": give 100 to 599");
            } else if (statuses.length > 0) {
                builder.counts(status -> IntStream.of(statuses).anyMatch(counted -> counted == status));
            }
            return (limit.reserve() ? builder.reserve() : builder).build();
        } catch (IllegalArgumentException e) {
            throw new IllegalStateException(
                    "@RateLimit of " + route.controller.getName() + "." + route.method.getName() + ": "
                            + e.getMessage(),
                    e);
        }
    }

    /** With different rates, handlers of one name would not share a count, or would change each other's limit. */
    private void requireSameRates(String name, String[] rates) {
        Set<Rate> own = Stream.of(rates).map(Rate::parse).collect(Collectors.toSet());
        Set<Rate> earlier = ratesByName.putIfAbsent(name, own);
        if (earlier != null && !earlier.equals(own)) {
            throw new IllegalArgumentException(
                    "the name " + name + " has other rates elsewhere: give the same rates, or another name");
        }
    }

    /** Otherwise a caller could use up the count of a user, by sending that user's name in the header. */
    private void requireSameHeader(String name, String header) {
        String earlier = headersByName.putIfAbsent(name, header);
        if (earlier != null && !earlier.equalsIgnoreCase(header)) {
            throw new IllegalArgumentException(
                    "the name " + name + " counts by something else elsewhere: give the same header, or another name");
        }
    }

    /** Returns a name such as "Shop.orders:" and a hash, which is the same in all processes. */
    private static String defaultName(Route route, String level) {
        String readable = (route.controller.getSimpleName() + "." + route.method.getName()).replaceAll("[^\\w.]", "_");
        String hash = Digest.of(level + " " + route.controller.getName() + "." + route.method.getName()
                + Arrays.toString(route.method.getParameterTypes()));
        return readable.substring(0, Math.min(readable.length(), READABLE_LENGTH)) + ":"
                + hash.substring(hash.length() - 12);
    }
}
