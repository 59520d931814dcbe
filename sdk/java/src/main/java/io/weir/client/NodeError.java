package io.weir.client;

import io.weir.client.internal.Json;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An error that a node has sent, as a problem document or as an item of a batch. */
final class NodeError extends WeirException {
    private static final long serialVersionUID = 1;

    /** The field at fault, such as "requests[2].hits", or empty. */
    final String field;

    private final String reason;

    NodeError(Kind kind, Json problem) {
        super(kind, (problem.has("field") ? problem.text("field") + ": " : "") + textOf(problem));
        this.field = problem.text("field");
        this.reason = problem.text("reason");
    }

    static boolean isOverload(Json problem) {
        return problem.text("reason").equals("overloaded");
    }

    boolean isOverload() {
        return reason.equals("overloaded");
    }

    /** Reports whether a node does not know a field of the call yet. */
    boolean needsUpgrade() {
        return reason.equals("unknown_field") || reason.equals("upgrade_pending");
    }

    /** Returns the place of the request for which a whole batch was refused, or -1. */
    int placeInBatch() {
        Matcher place = Pattern.compile("requests\\[(\\d{1,5})]").matcher(field);
        return place.lookingAt() ? Integer.parseInt(place.group(1)) : -1;
    }

    private static String textOf(Json problem) {
        return problem.text(problem.has("detail") ? "detail" : "message");
    }
}
