package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** One call to the nodes. Only the thread that makes the call uses it. */
class Call {
    final String route;

    /** A field that a node's answer has, or empty. */
    final String expected;

    private final String body;
    private final boolean repeatable;

    /** Whether an attempt may have arrived, also one of an earlier try. */
    boolean sent;

    /** Whether an attempt may have counted although it has brought no answer. */
    boolean unanswered;

    /** The attempts that were still open when the call ended, if it wants their late answers. */
    final List<Attempt> leftOpen = new ArrayList<>();

    /** The nodes that have answered. The call skips them if it is made again. */
    final List<Node> answeredBy = new ArrayList<>();

    /** The answer to an optional call, as the node has sent it. */
    String answerText = "";

    private boolean optional;

    /** A repeatable call may be sent again after it may have arrived. */
    Call(String route, String expected, String body, boolean repeatable) {
        this.route = route;
        this.expected = expected;
        this.body = body;
        this.repeatable = repeatable;
    }

    /** Returns a call that can be repeated unchanged. */
    static Call idempotent(String route, String expected, String body) {
        return new Call(route, expected, body, true);
    }

    /** Returns such a call that a node of v0.11.0 lacks. That node's answer is empty, and is no failure. */
    static Call optional(String route, String expected, String body) {
        Call call = idempotent(route, expected, body);
        call.optional = true;
        return call;
    }

    /** Returns the bytes of its body in memory. */
    int size() {
        return sizeOf(body);
    }

    /** Returns the bytes of a string in memory. A string of Latin-1 takes one byte per character. */
    static int sizeOf(String text) {
        return text.length() * (text.chars().allMatch(c -> c < 256) ? 1 : 2);
    }

    final boolean isRepeatable() {
        return repeatable;
    }

    /** Returns the body of an attempt. The age is the time since an attempt that may have counted, or 0. */
    String body(double age) {
        return body;
    }

    /** Reports whether an answer that comes after the deadline is still of use. */
    boolean wantsLateAnswer() {
        return false;
    }

    /** Returns what a client that limits nothing has in place of a node's answer. */
    Json unlimitedAnswer() {
        return Json.of(Map.of("allowed", true, "reason", "exempt"));
    }

    /** Is called when the call is about to wait for longer than a healthy node takes. */
    void onSlow() {}

    /** Reports whether the answer of a repeat has to wait for that of the earlier attempt. */
    boolean awaitsEarlier(Json repeat) {
        return false;
    }

    /** Returns the call's answer if both attempts have brought one. */
    Json combine(Json earlier, Json repeat) {
        return earlier;
    }

    /**
     * Returns the JSON of an answer.
     *
     * @throws WeirException with a temporary kind if another node may do better
     */
    final Json read(Reply reply) {
        Json answer;
        try {
            answer = reply.body().startsWith("{") ? Json.parse(reply.body()) : Json.EMPTY;
        } catch (IllegalArgumentException e) {
            throw new WeirException(WeirException.Kind.UNAVAILABLE, "the answer has " + e.getMessage());
        }
        boolean isComplete = expected.isEmpty() ? reply.body().startsWith("{") : answer.has(expected);
        if (reply.status() == 200 && isComplete) {
            answerText = optional ? reply.body() : "";
            return answer;
        } else if (!answer.has("detail")) {
            throw new WeirException(
                    WeirException.Kind.UNAVAILABLE, "status " + reply.status() + ", and the answer is not a node's");
        } else if (optional && reply.status() == 404) {
            return Json.EMPTY;
        }
        WeirException.Kind kind = switch (reply.status()) {
            case 400, 409, 413 -> WeirException.Kind.BAD_REQUEST;
            case 401, 403 -> WeirException.Kind.REFUSED;
            default -> WeirException.Kind.UNAVAILABLE;
        };
        throw new NodeError(kind, answer);
    }
}
