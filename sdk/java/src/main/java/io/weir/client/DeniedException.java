package io.weir.client;

/** There is no room for a reservation, a permit, or a turn within the time to wait. */
public final class DeniedException extends WeirException {
    private static final long serialVersionUID = 1;

    private final transient Verdict verdict;

    DeniedException(Verdict verdict) {
        super(Kind.DENIED, verdict.toString());
        this.verdict = verdict;
    }

    /** Returns the denial. */
    public Verdict verdict() {
        return verdict;
    }
}
