package io.weir.client.servlet;

import io.weir.client.Check;
import io.weir.client.DeniedException;
import io.weir.client.Permit;
import io.weir.client.Reservation;
import io.weir.client.Verdict;
import io.weir.client.Weir;
import io.weir.client.WeirException;
import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import io.weir.client.servlet.Admission.Caller;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Limits requests by policies, or by a rate in code. It writes the RateLimit headers and the denials, holds permits
 * while a request is served, and settles its cost.
 *
 * <pre>{@code
 * Filter byPolicies = WeirFilter.builder(weir).header("api_key", "X-Api-Key").build();
 * Filter byRate = WeirFilter.builder(weir).rate("exports", "10/m").build();
 * }</pre>
 *
 * <p>Policies see client_ip, method, host, the path below the context path, and the name of the principal as user. A
 * request counts once, however often it is dispatched. Register the filter with support for async requests.
 */
public final class WeirFilter implements Filter {
    /** Writes the body of the response to a request that a limit or a list has denied. */
    @FunctionalInterface
    public interface DenialWriter {
        /** Writes the body. The status and the RateLimit headers are set already, and may be changed. */
        void write(HttpServletRequest request, HttpServletResponse response, Verdict verdict) throws IOException;
    }

    final Terms terms;
    private final Weir weir;
    private final Subjects subjects;
    private final boolean hasRate;
    private final Predicate<HttpServletRequest> skip;
    private final @Nullable ToLongFunction<HttpServletRequest> hits;
    private final @Nullable DenialWriter denied;

    private WeirFilter(Builder builder, Subjects subjects) {
        this.subjects = subjects;
        weir = builder.weir;
        terms = new Terms(builder.counts, Map.copyOf(builder.costFields), builder.reserve, builder.hits != null);
        hasRate = builder.rates != null;
        skip = hasRate ? builder.skip.or(RequestAttributes::isPreflight) : builder.skip;
        hits = builder.hits;
        denied = builder.denied;
    }

    /** Begins a filter. Without {@link Builder#rate}, the policies of the client's domain decide. */
    public static Builder builder(Weir weir) {
        return new Builder(weir);
    }

    @Override
    public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        if (request.getDispatcherType() != DispatcherType.REQUEST) {
            chain.doFilter(request, response);
            return;
        }
        boolean passes =
                admit(List.of(this), (HttpServletRequest) request, (HttpServletResponse) response, Caller.CHAIN);
        if (passes) {
            boolean threw = true;
            try {
                chain.doFilter(request, response);
                threw = false;
            } finally {
                finish(request, threw);
            }
        }
    }

    /**
     * Decides a request outside a filter chain, as in an interceptor. If it returns true, serve the request and then
     * call {@link #finish}. Otherwise it has written the response.
     *
     * <p>Each call counts, as for the parts of a batch. A call is free if the request has first passed this filter in
     * another type of dispatch, as before a forward or an asynchronous result.
     */
    public boolean admit(HttpServletRequest request, HttpServletResponse response) throws IOException {
        return admit(List.of(this), request, response, Caller.OTHER);
    }

    private static boolean admit(
            List<WeirFilter> filters, HttpServletRequest request, HttpServletResponse response, Caller caller)
            throws IOException {
        Admission admission = Admission.findOrCreate(request, response);
        List<WeirFilter> due = new ArrayList<>();
        for (WeirFilter filter : filters) {
            boolean isCounted = admission.enter(filter, request.getDispatcherType(), caller);
            if (!isCounted) {
                due.add(filter);
            }
        }
        boolean passes = false;
        try {
            passes = due.isEmpty() || decide(due, request, response, admission);
            return passes;
        } finally {
            for (WeirFilter filter : filters) {
                if (passes) {
                    admission.pass(filter, request.getDispatcherType());
                } else {
                    admission.leave(filter, request, false);
                }
            }
        }
    }

    /**
     * Decides a request by all filters of its handler in one call, so that all count it or none. If it returns true,
     * serve the request and then call {@link #finish} of each. Otherwise the first filter has written the response.
     *
     * <p>The handler's asynchronous result and its forward to itself do not count again.
     *
     * @throws IllegalArgumentException if the filters have different clients
     */
    public static boolean admitTogether(
            List<WeirFilter> filters, HttpServletRequest request, HttpServletResponse response) throws IOException {
        if (filters.stream().anyMatch(filter -> filter.weir != filters.get(0).weir)) {
            throw new IllegalArgumentException("give filters of one client");
        }
        return filters.isEmpty() || admit(filters, request, response, Caller.HANDLER);
    }

    /** Records that the handler of an admitted request has returned, or has thrown an exception. */
    public void finish(ServletRequest request, boolean threw) {
        Admission.of(request).leave(this, request, threw);
    }

    /** Writes the response for a verdict that denies a request, such as that of a {@link DeniedException}. */
    public void deny(HttpServletRequest request, HttpServletResponse response, Verdict verdict) throws IOException {
        deny(request, response, verdict, countsRequests());
    }

    private void deny(HttpServletRequest request, HttpServletResponse response, Verdict verdict, boolean countsRequests)
            throws IOException {
        if (verdict.reason() == Verdict.Reason.UNAVAILABLE) {
            Denials.writeUnavailable(response);
            return;
        }
        Denials.writeHead(response, verdict);
        if (denied == null) {
            Denials.writeBody(response, verdict, countsRequests);
        } else {
            denied.write(request, response, verdict);
        }
    }

    private boolean countsRequests() {
        return hasRate && hits == null && !terms.estimates();
    }

    private static boolean decide(
            List<WeirFilter> filters, HttpServletRequest request, HttpServletResponse response, Admission admission)
            throws IOException {
        if (RequestAttributes.hasAmbiguousPath(request)) {
            Denials.writeMalformed(response);
            return false;
        }
        List<WeirFilter> due = new ArrayList<>(filters.size());
        for (WeirFilter filter : filters) {
            if (!filter.skip.test(request)) {
                due.add(filter);
            }
        }
        if (due.isEmpty()) {
            return true;
        }
        WeirFilter first = filters.get(0);
        try {
            Verdict verdict = acquire(due, request, admission);
            RateLimitFields.add(response, verdict);
            if (verdict.isAnswered()) {
                due.forEach(filter -> filter.subjects.allowed(request, verdict));
            }
            return true;
        } catch (DeniedException e) {
            boolean countsRequests = true;
            for (WeirFilter filter : due) {
                countsRequests &= filter.countsRequests();
            }
            first.deny(request, response, e.verdict(), countsRequests);
        } catch (WeirException | IllegalArgumentException e) {
            if (e instanceof WeirException failure && failure.kind() == WeirException.Kind.REFUSED) {
                Denials.writeMisconfigured(response); // the client has logged the cause
                return false;
            }
            first.weir.warn("a request is refused as malformed: " + e.getMessage());
            Denials.writeMalformed(response);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            Denials.writeUnavailable(response);
        }
        return false;
    }

    /** Gives the admission a ticket of each filter. */
    private static Verdict acquire(List<WeirFilter> filters, HttpServletRequest request, Admission admission)
            throws InterruptedException {
        Weir weir = filters.get(0).weir;
        List<List<Check>> checks = new ArrayList<>(filters.size());
        List<Check> all = new ArrayList<>(filters.size());
        boolean reserves = false;
        for (WeirFilter filter : filters) {
            List<Check> own = filter.checksOf(request);
            checks.add(own);
            all.addAll(own);
            reserves |= filter.terms.needsReservation();
        }
        Reservation reservation = reserves ? weir.reserve(all) : null;
        Permit permit = reservation == null ? weir.permit(all) : reservation.permit();
        int from = 0;
        for (int i = 0; i < filters.size(); i++) {
            WeirFilter filter = filters.get(i);
            int to = from + checks.get(i).size();
            Reservation part = reservation == null ? null : reservation.part(from, to);
            admission.add(new Ticket(weir, filter, filter.hasRate ? checks.get(i) : List.of(), permit, part));
            from = to;
        }
        return permit.verdict();
    }

    private List<Check> checksOf(HttpServletRequest request) {
        List<Check> checks = subjects.checksOf(request);
        if (hits != null) {
            long cost = hits.applyAsLong(request);
            checks = checks.stream().map(check -> check.hits(cost)).toList();
        }
        return checks;
    }

    /** The options of a filter. If a function throws {@link IllegalArgumentException}, the request gets 400. */
    public static final class Builder {
        private final Weir weir;
        private final Map<String, Hook> attributes = new LinkedHashMap<>();
        private final Set<String> secrets = new LinkedHashSet<>();
        private final Map<String, String> costFields = new HashMap<>();
        private String name = "";
        private @Nullable Function<String, List<Check>> rates;
        private @Nullable Function<HttpServletRequest, @Nullable String> key;
        private Predicate<HttpServletRequest> skip = request -> false;
        private boolean hasSkip;
        private @Nullable ToLongFunction<HttpServletRequest> hits;
        private @Nullable IntPredicate counts;
        private boolean reserve;
        private @Nullable DenialWriter denied;

        private Builder(Weir weir) {
            this.weir = weir;
        }

        /** Gives policies an attribute, or replaces a usual one. If the function returns null, it is left as it is. */
        public Builder attribute(String name, Function<HttpServletRequest, ? extends @Nullable Object> value) {
            attributes.put(name, new Hook(weir, "the attribute " + name, "no policy that needs it has applied", value));
            return this;
        }

        /**
         * Gives policies the first value of a header as an attribute. If the header has the name of a credential, nodes
         * show only a hash of the value.
         */
        public Builder header(String attribute, String header) {
            if (RequestAttributes.holdsCredential(header)) {
                secrets.add(attribute);
            }
            return attribute(attribute, request -> RequestAttributes.header(request, header));
        }

        /**
         * Limits by rates such as "5/s" and "100/h", in place of policies. Filters with the same name share a count.
         * The preflights of CORS do not count.
         */
        public Builder rate(String name, String... rates) {
            this.name = name;
            this.rates = RateSubjects.limits(name, rates);
            return this;
        }

        /** Sets whom a rate counts. The default is the principal. Without a key, the client's address is counted. */
        public Builder key(Function<HttpServletRequest, @Nullable String> key) {
            this.key = key;
            return this;
        }

        /**
         * Has a rate count by the first value of a header. A request without it counts by the client's address. If the
         * header has the name of a credential, the key is "sha256:" and the value's hash.
         */
        public Builder keyHeader(String header) {
            if (!header.matches("[\\w!#$%&'*+.^`|~-]+")) {
                throw new IllegalArgumentException(Json.quote(header) + " is not the name of a header");
            }
            boolean isSecret = RequestAttributes.holdsCredential(header);
            return key(request -> {
                String value = RequestAttributes.header(request, header);
                return isSecret && value != null && !value.isEmpty() ? Digest.of(value) : value;
            });
        }

        /** Exempts requests. A second call replaces the first, and warns. */
        public Builder skip(Predicate<HttpServletRequest> skip) {
            if (hasSkip) {
                weir.warn("a filter's skip is set twice, and only the last applies: join them with Predicate.or");
            }
            hasSkip = true;
            this.skip = skip;
            return this;
        }

        /** Sets what a request costs, or an estimate of that. The default is 1. */
        public Builder hits(ToLongFunction<HttpServletRequest> hits) {
            this.hits = hits;
            return this;
        }

        /** Says by the status of its response whether a request counts. The others are given back. */
        public Builder counts(IntPredicate status) {
            this.counts = status;
            return this;
        }

        /** Takes the real cost of an attribute from a header of the response. The attribute "" stands for the hits. */
        public Builder costField(String attribute, String header) {
            costFields.put(attribute, header);
            return this;
        }

        /** Reserves the cost as an estimate, so that the handler can call {@link Admission#setCost(long)}. */
        public Builder reserve() {
            this.reserve = true;
            return this;
        }

        /** Lets the application write its own denials. */
        public Builder denied(DenialWriter writer) {
            this.denied = writer;
            return this;
        }

        /**
         * Makes the filter.
         *
         * @throws IllegalArgumentException if an option would have no effect
         */
        public WeirFilter build() {
            if (rates == null && key == null) {
                return new WeirFilter(
                        this, new PolicySubjects(weir, new LinkedHashMap<>(attributes), List.copyOf(secrets)));
            } else if (rates == null || !attributes.isEmpty()) {
                throw new IllegalArgumentException("give a key only with a rate, and attributes only without one");
            }
            Hook hook = key == null ? null : new Hook(weir, "a key for the limit " + name, "it counts by address", key);
            return new WeirFilter(this, new RateSubjects(weir, rates, hook));
        }
    }
}
