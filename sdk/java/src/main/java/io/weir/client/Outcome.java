package io.weir.client;

import static java.util.Objects.requireNonNull;

import org.jspecify.annotations.Nullable;

/**
 * The verdict on one check, or its error.
 *
 * @param countedId the id of a check without a verdict that a node may have counted, or empty
 * @param began the time before its first attempt
 */
record Outcome(@Nullable Verdict verdict, @Nullable WeirException error, String countedId, double began) {
    static Outcome of(Verdict verdict) {
        return new Outcome(verdict, null, "", 0);
    }

    boolean lacksAnswer() {
        return error != null && error.lacksAnswer();
    }

    Verdict verdictOrThrow() {
        if (error != null) {
            throw error;
        }
        return requireNonNull(verdict);
    }
}
