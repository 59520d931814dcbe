package io.weir.client;

import io.weir.client.internal.Json;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The answer to a check. It is immutable. */
public final class Verdict {
    static final String NO_ANSWER = "no_answer";

    /** Orders limits: the denial that lasts longest comes first, or else the limit with the least room. */
    static final Comparator<LimitStatus> STRICTEST_FIRST = Comparator.<LimitStatus, Boolean>comparing(s -> s.allowed)
            .thenComparingDouble(s -> s.retryAfter < 0 ? Double.NEGATIVE_INFINITY : -s.retryAfter)
            .thenComparingLong(s -> s.remaining);

    /** Why a verdict is what it is. */
    public enum Reason {
        /** Every limit had room. */
        OK,
        /** A limit had no room. */
        LIMITED,
        /** No policy applies, so the request passes. */
        NO_POLICY,
        /** A list or a client's record blocks the caller. */
        BLOCKED,
        /** The policy is unlimited, or a list or a record allows the caller. */
        EXEMPT,
        /** The request cannot be counted at the moment, and is denied for that. */
        UNAVAILABLE,
        /** A request of a batch is malformed, and is denied for that. */
        MALFORMED
    }

    /**
     * The response of HTTP that a policy sets for its denials.
     *
     * @param status the status, from 400 to 599
     * @param contentType the type of the body
     * @param body the body, which is empty for the usual one
     * @param headers further headers
     */
    public record Response(int status, String contentType, String body, Map<String, String> headers) {}

    final Json json;

    /** The deciding limit. Its policy is empty if no limit has decided. */
    final LimitStatus deciding;

    final List<LimitStatus> others;
    final String reservation;
    final String turn;

    /** What the mode "local" reports of the request, if it has admitted it. */
    final @Nullable LocalAdmission admission;

    private final boolean local;

    Verdict(Json json) {
        this(json, othersOf(json), false, null);
    }

    Verdict(Json json, List<LimitStatus> others, boolean local, @Nullable LocalAdmission admission) {
        this.json = json;
        this.deciding = new LimitStatus(json);
        this.others = others;
        this.reservation = json.text("reservation");
        this.turn = json.text("turn");
        this.local = local;
        this.admission = admission;
    }

    private static List<LimitStatus> othersOf(Json json) {
        List<LimitStatus> others = new ArrayList<>();
        for (Json other : json.list("others", Json.class)) {
            others.add(new LimitStatus(other));
        }
        return others;
    }

    /** Returns the fields of a verdict that no node has given, for the caller to add to. */
    static Map<String, Object> withoutAnswer(boolean allowed, String reason) {
        return new HashMap<>(Map.of("allowed", allowed, "reason", reason, "degraded_reason", NO_ANSWER));
    }

    /** Returns one verdict for checks that were decided together. */
    static Verdict merge(List<Verdict> verdicts) {
        if (verdicts.size() == 1) {
            return verdicts.get(0);
        }
        List<Verdict> sorted = new ArrayList<>(verdicts);
        sorted.sort(Comparator.comparing(verdict -> verdict.deciding, STRICTEST_FIRST));
        Verdict first = sorted.remove(0);
        List<LimitStatus> others = new ArrayList<>(first.others);
        sorted.forEach(verdict -> others.addAll(verdict.limits()));
        return new Verdict(first.json, others, first.local, null);
    }

    /** Returns whether the request may pass. */
    public boolean allowed() {
        return deciding.allowed;
    }

    /** Returns why. */
    public Reason reason() {
        return switch (json.text("reason")) {
            case "no_policy" -> Reason.NO_POLICY;
            case "blocked" -> Reason.BLOCKED;
            case "exempt" -> Reason.EXEMPT;
            case "unavailable" -> Reason.UNAVAILABLE;
            case "malformed" -> Reason.MALFORMED;
            default -> allowed() ? Reason.OK : Reason.LIMITED;
        };
    }

    /** Returns the hits that would still fit the deciding limit, or 0 if no limit applies. */
    public long remaining() {
        return deciding.remaining;
    }

    /** Returns the time until the request would pass. It is zero if it has passed, and empty if no time is known. */
    public Optional<Duration> retryAfter() {
        boolean hasNoEnd = !allowed() && deciding.policy.isEmpty() && deciding.retryAfter == 0;
        return hasNoEnd ? Optional.empty() : deciding.retryAfter();
    }

    /** Returns the time until the request's turn at a leaky bucket. Only after {@link Weir#check} is it yet to pass. */
    public Duration delay() {
        return Time.duration(json.number("wait"));
    }

    /** Returns all limits that apply, beginning with the deciding one. */
    public List<LimitStatus> limits() {
        List<LimitStatus> limits = new ArrayList<>(others);
        if (!deciding.policy.isEmpty()) {
            limits.add(0, deciding);
        }
        return Collections.unmodifiableList(limits);
    }

    /** Returns whether a limit knew the idempotency key, perhaps from a retry, and did not count the call again. */
    public boolean repeated() {
        return json.flag("repeated");
    }

    /** Returns whether the ledger shows the reservation as unsettled until it is settled. */
    public boolean metered() {
        return json.flag("metered");
    }

    /** Returns "client" or "list:NAME" if a record or a list has decided, and otherwise an empty string. */
    public String decidedBy() {
        return json.text("by");
    }

    /** Returns whether a node has given the verdict. Otherwise {@link Weir.NoAnswer} has decided. */
    public boolean isAnswered() {
        return !degradedReason().equals(NO_ANSWER);
    }

    /** Returns whether the client has counted the request by itself, in the mode {@link Weir.NoAnswer#LOCAL}. */
    public boolean isLocal() {
        return local;
    }

    /** Returns why the verdict may be inexact, such as "replica" or "no_answer". It is empty for an exact one. */
    public String degradedReason() {
        return json.text("degraded_reason");
    }

    /** Returns the response that the denying policy sets, if it sets one. */
    public Optional<Response> response() {
        if (!json.has("response")) {
            return Optional.empty();
        }
        Json response = json.object("response");
        Map<String, String> headers = new LinkedHashMap<>();
        response.object("headers")
                .names()
                .forEach(name -> headers.put(name, response.object("headers").text(name)));
        int status = (int) response.number("status");
        return Optional.of(new Response(
                status >= 400 && status < 600 ? status : 429,
                response.text("content_type"),
                response.text("body"),
                Collections.unmodifiableMap(headers)));
    }

    @Override
    public String toString() {
        return (allowed() ? "allowed" : "denied") + " (" + json.text("reason") + ")"
                + (deciding.policy.isEmpty() ? "" : ": " + deciding);
    }

    /** Returns the limit at a place that a description names. */
    LimitStatus limitAt(int place) {
        return place > 0 && place <= others.size() ? others.get(place - 1) : deciding;
    }

    /** Reports whether it has the description of a node of v0.11.0, which has no rules. */
    boolean isFromNodeWithoutRules() {
        return json.has("description") && json.object("description").number("rules") == 0;
    }

    List<String> permits() {
        List<String> permits = new ArrayList<>();
        if (!deciding.permit.isEmpty()) {
            permits.add(deciding.permit);
        }
        for (LimitStatus other : others) {
            if (!other.permit.isEmpty()) {
                permits.add(other.permit);
            }
        }
        return permits;
    }
}
