package io.weir.client;

import io.weir.client.WeirException.Kind;
import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** A call with one check or a batch. */
class CheckCall extends Call {
    /** The code of an item's error after which its hits may count. */
    private static final int DEADLINE_EXCEEDED = 4;

    private final List<Request> requests;
    private final boolean together;

    /** The error of the whole call, once it has failed. */
    @Nullable
    WeirException failure;

    CheckCall(List<Request> requests, boolean repeatable, boolean together) {
        super(
                requests.size() == 1 ? "POST /v1/check" : "POST /v1/check/batch",
                requests.size() == 1 ? "allowed" : "responses",
                "",
                repeatable);
        this.requests = requests;
        this.together = together;
    }

    static List<Json> itemsOf(Json answer) {
        return answer.has("responses") ? answer.list("responses", Json.class) : List.of(answer);
    }

    /** Makes the call, and returns an outcome for each request. */
    final List<Outcome> send(Cluster cluster, Returns returns, double deadline) {
        double began = Time.now();
        List<Outcome> outcomes = new ArrayList<>(requests.size());
        try {
            List<Json> items = itemsOf(cluster.call(this, deadline));
            if (items.size() != requests.size()) {
                unanswered = true;
                throw new WeirException(
                        Kind.UNKNOWN_OUTCOME, "got " + items.size() + " verdicts for " + requests.size() + " checks");
            }
            for (int i = 0; i < items.size(); i++) {
                outcomes.add(outcomeOf(items.get(i), requests.get(i), began));
            }
        } catch (WeirException e) {
            failure = e;
            requests.forEach(request -> outcomes.add(new Outcome(null, e, unanswered ? request.id() : "", began)));
        }
        if (!leftOpen.isEmpty()) {
            returnLateAllows(outcomes, returns);
        }
        return outcomes;
    }

    /** Gets the verdict of a repeat that has allowed a request, while other requests wait for the earlier attempt. */
    void onEarlyAllow(int place, Verdict verdict) {}

    @Override
    final Json unlimitedAnswer() {
        return Json.of(Map.of("responses", Collections.nCopies(requests.size(), super.unlimitedAnswer())));
    }

    @Override
    final String body(double age) {
        StringBuilder body = new StringBuilder(160 * requests.size());
        boolean isBatch = requests.size() != 1;
        body.append(isBatch ? "{\"together\":" + together + ",\"requests\":[" : "");
        String separator = "{";
        for (Request request : requests) {
            body.append(separator);
            if (!request.id().isEmpty()) {
                body.append("\"check_id\":\"").append(request.id()).append("\",");
                body.append(age > 0 ? "\"check_age\":" + Json.decimal(age) + "," : "");
            }
            body.append(request.fields()).append('}');
            separator = ",{";
        }
        return body.append(isBatch ? "]}" : "").toString();
    }

    @Override
    final boolean wantsLateAnswer() {
        return requests.stream().anyMatch(Request::holds);
    }

    @Override
    final boolean awaitsEarlier(Json repeat) {
        List<Json> items = itemsOf(repeat);
        if (items.stream().allMatch(item -> item.flag("allowed"))) {
            return false;
        }
        for (int i = 0; i < items.size() && items.size() == requests.size(); i++) {
            if (items.get(i).flag("allowed")) {
                onEarlyAllow(i, new Verdict(items.get(i)));
            }
        }
        return true;
    }

    @Override
    final Json combine(Json earlier, Json repeat) {
        List<Json> items = new ArrayList<>(itemsOf(earlier));
        List<Json> repeats = itemsOf(repeat);
        if (together || items.size() != repeats.size()) {
            return earlier;
        }
        for (int i = 0; i < items.size(); i++) {
            if (repeats.get(i).flag("allowed") || items.get(i).has("error")) {
                items.set(i, repeats.get(i));
            }
        }
        return Json.of(Map.of("responses", items));
    }

    private Outcome outcomeOf(Json item, Request request, double began) {
        if (item.has("allowed") && !item.has("error")) {
            return Outcome.of(new Verdict(item));
        }
        Json problem =
                item.has("error") ? item.object("error") : Json.of(Map.of("message", "an answer has no verdict"));
        int code = (int) problem.number("code");
        Kind kind = switch (code) {
            case 3, 8 -> Kind.BAD_REQUEST;
            case 7, 16 -> Kind.REFUSED;
            default -> isRepeatable() || NodeError.isOverload(problem) ? Kind.UNAVAILABLE : Kind.UNKNOWN_OUTCOME;
        };
        boolean mayHaveCounted = unanswered || code == DEADLINE_EXCEEDED;
        return new Outcome(null, new NodeError(kind, problem), mayHaveCounted ? request.id() : "", began);
    }

    /** Gives back the reservations and turns of late answers once, unless a caller has got the same ones. */
    private void returnLateAllows(List<Outcome> outcomes, Returns returns) {
        Set<Integer> claimed = ConcurrentHashMap.newKeySet();
        for (int i = 0; i < outcomes.size(); i++) {
            Verdict verdict = outcomes.get(i).verdict();
            if (!requests.get(i).holds() || (verdict != null && verdict.allowed())) {
                claimed.add(i);
            }
        }
        for (Attempt attempt : leftOpen) {
            var _ = attempt.reply.thenAccept(reply -> {
                List<Verdict> late =
                        itemsOf(read(reply)).stream().map(Verdict::new).toList();
                boolean tookNothing = together && !late.stream().allMatch(Verdict::allowed);
                for (int i = 0; i < late.size() && !tookNothing; i++) {
                    boolean isFirst = late.get(i).allowed() && claimed.add(i);
                    if (isFirst) {
                        returns.cancel(late.get(i), false);
                        returns.release(late.get(i), false);
                    }
                }
            });
        }
    }
}
