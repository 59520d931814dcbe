package io.weir.client.servlet;

import io.weir.client.Reservation;
import io.weir.client.Verdict;
import io.weir.client.Weir;
import io.weir.client.WeirException;
import jakarta.servlet.AsyncEvent;
import jakarta.servlet.AsyncListener;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * One request, as its filters have let it in. It ends with the response, also an asynchronous one. Its permits are then
 * released, and its cost is settled.
 *
 * <pre>{@code
 * Admission.of(request).setCost(rows.size());
 * }</pre>
 */
public final class Admission {
    /** What applies a filter: a filter chain, an interceptor before a handler, or any other code. */
    enum Caller {
        CHAIN,
        HANDLER,
        OTHER
    }

    private static final String ATTRIBUTE = Admission.class.getName();

    /** Guards all fields. A handler may use its admission on any thread, and after the response. */
    private final Object lock = new Object();

    private final Set<WeirFilter> filters = new HashSet<>();

    /** The filters that have let the request pass, each with the dispatch in which it first did so. */
    private final Map<WeirFilter, DispatcherType> passed = new HashMap<>();

    private final List<Ticket> tickets = new ArrayList<>(2);
    private final HttpServletResponse response;
    private final boolean isOptions;

    /** The filter of each call of {@link WeirFilter#admit} that is not finished. */
    private final List<WeirFilter> unfinished = new ArrayList<>(2);

    private boolean failed;
    private boolean followsAsync;
    private boolean ended;

    private Admission(HttpServletResponse response, boolean isOptions) {
        this.response = response;
        this.isOptions = isOptions;
    }

    /**
     * Returns the admission of a request.
     *
     * @throws IllegalStateException if the request has passed no filter of weir
     */
    public static Admission of(ServletRequest request) {
        Admission admission = find(request);
        if (admission == null) {
            throw new IllegalStateException("the request has passed no WeirFilter and no @RateLimit");
        }
        return admission;
    }

    /** Returns the verdict of the filter that is closest to the handler. It is empty if all have skipped the request. */
    public Optional<Verdict> verdict() {
        return last(ticket -> true).map(ticket -> ticket.permit.verdict());
    }

    /** Sets the hits that the request has cost so far. The last value counts, also if it comes after the response. */
    public void setCost(long hits) {
        setCost(Map.of("", hits));
    }

    /**
     * Sets a cost for each cost attribute, as {@link Reservation#setCost(Map)} does. It reaches each filter with {@link
     * WeirFilter.Builder#reserve()}, or else the last one that counts by the response. If a filter has admitted the
     * request several times, it is the cost of the last call.
     *
     * @throws IllegalStateException if the request has passed no such filter
     */
    public void setCost(Map<String, ? extends Number> costs) {
        synchronized (lock) {
            if (filters.stream().anyMatch(filter -> filter.terms.reserve())) {
                filters.stream()
                        .filter(filter -> filter.terms.reserve())
                        .flatMap(filter -> last(ticket -> ticket.filter == filter).stream())
                        .forEach(ticket -> ticket.setCost(costs));
            } else if (filters.stream().anyMatch(filter -> filter.terms.needsReservation())) {
                last(ticket -> ticket.terms.needsReservation()).ifPresent(ticket -> ticket.setCost(costs));
            } else {
                throw new IllegalStateException("setCost needs a filter or a @RateLimit with the option reserve");
            }
        }
    }

    /**
     * Clears what the request's key has used of the closest limit in code, as after a correct login. A failure goes to
     * {@link Weir.Builder#onError}.
     *
     * @throws IllegalStateException if no limit in code has counted the request
     */
    public void reset() {
        Ticket ticket = last(candidate -> !candidate.limits.isEmpty())
                .orElseThrow(() ->
                        new IllegalStateException("reset needs a limit in code: for a policy, use weir keys reset"));
        try {
            ticket.limits.forEach(ticket.weir::reset);
        } catch (WeirException e) {
            ticket.weir.warn("a limit was not reset: " + e.getMessage());
        }
    }

    static @Nullable Admission find(ServletRequest request) {
        return request.getAttribute(ATTRIBUTE) instanceof Admission admission ? admission : null;
    }

    static Admission findOrCreate(HttpServletRequest request, HttpServletResponse response) {
        Admission admission = find(request);
        if (admission == null) {
            admission = new Admission(response, request.getMethod().equals("OPTIONS"));
            request.setAttribute(ATTRIBUTE, admission);
        }
        return admission;
    }

    /** Records that the request enters a filter, and reports whether that has counted this passage already. */
    boolean enter(WeirFilter filter, DispatcherType dispatch, Caller caller) {
        synchronized (lock) {
            boolean isInside = unfinished.contains(filter);
            unfinished.add(filter);
            filters.add(filter);
            DispatcherType first = passed.get(filter);
            boolean goesOn = dispatch == DispatcherType.ASYNC || (dispatch == DispatcherType.FORWARD && isInside);
            return first != null
                    && (first != dispatch || caller == Caller.CHAIN || (caller == Caller.HANDLER && goesOn));
        }
    }

    void add(Ticket ticket) {
        synchronized (lock) {
            tickets.add(ticket);
            ended = false; // an outer filter may dispatch the request again
        }
    }

    /** Records that a filter lets the request reach its handler. */
    void pass(WeirFilter filter, DispatcherType dispatch) {
        synchronized (lock) {
            passed.putIfAbsent(filter, dispatch);
        }
    }

    /** Records that the request leaves a filter. Without an {@link AdmissionListener}, the outermost one ends it. */
    void leave(WeirFilter filter, ServletRequest request, boolean threw) {
        boolean isOutermost;
        synchronized (lock) {
            failed |= threw;
            unfinished.remove(filter);
            isOutermost = unfinished.isEmpty();
        }
        if (isOutermost && (request.isAsyncStarted() || !AdmissionListener.watches(request))) {
            endWithResponse(request);
        }
    }

    /** Ends the admission now, or when its asynchronous response is complete. */
    void endWithResponse(ServletRequest request) {
        boolean endsLater;
        synchronized (lock) {
            if (!followsAsync && request.isAsyncStarted()) {
                request.getAsyncContext().addListener(new Completion());
                followsAsync = true;
            }
            endsLater = followsAsync;
        }
        if (!endsLater) {
            end();
        }
    }

    private void end() {
        List<Ticket> ending = new ArrayList<>();
        try {
            synchronized (lock) {
                ending.addAll(ended ? List.of() : tickets);
                ended = true;
                // The container may not have set the status of an exception yet.
                boolean statusIsPending = failed && !response.isCommitted() && response.getStatus() < 300;
                int status = statusIsPending ? 500 : response.getStatus();
                boolean handlerSkipped = passed.size() < filters.size();
                ending.forEach(ticket ->
                        ticket.decideCost(response, status, failed && status == 500, isOptions, handlerSkipped));
            }
        } finally {
            ending.forEach(Ticket::close);
        }
    }

    private Optional<Ticket> last(Predicate<Ticket> wanted) {
        synchronized (lock) {
            return tickets.stream().filter(wanted).reduce((earlier, later) -> later);
        }
    }

    /** The container also completes a response after a timeout or an error. */
    private final class Completion implements AsyncListener {
        @Override
        public void onComplete(AsyncEvent event) {
            end();
        }

        @Override
        public void onStartAsync(AsyncEvent event) {
            event.getAsyncContext().addListener(this);
        }

        @Override
        public void onTimeout(AsyncEvent event) {}

        @Override
        public void onError(AsyncEvent event) {}
    }
}
