package io.weir.client;

/** A call has failed, or something keeps a limit from working. {@link #kind()} says which. */
public class WeirException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** What went wrong. */
    public enum Kind {
        /** The request is malformed. It never passes for that, because a visitor may have caused it. */
        BAD_REQUEST,
        /** The nodes do not accept the key, or it lacks the role or the domain. */
        REFUSED,
        /** No node answered in time. */
        UNAVAILABLE,
        /** A call that is not safe to repeat got no answer. It may have had its effect. */
        UNKNOWN_OUTCOME,
        /** A limit has no room. The exception is a {@link DeniedException}. */
        DENIED,
        /** Work in the background has failed, or a limit seems to be set up wrongly. It is never thrown. */
        WARNING
    }

    private final Kind kind;

    /** The level at which it is logged by default. */
    System.Logger.Level level = System.Logger.Level.WARNING;

    /** Makes an exception of a kind. */
    public WeirException(Kind kind, String message) {
        super(message);
        this.kind = kind;
    }

    /** Returns what went wrong. */
    public Kind kind() {
        return kind;
    }

    @Override
    public String getMessage() {
        return String.valueOf(super.getMessage());
    }

    /** Reports whether the same call may succeed later. */
    boolean isTemporary() {
        return kind == Kind.UNAVAILABLE || kind == Kind.UNKNOWN_OUTCOME;
    }

    /** Reports whether the mode without an answer decides a check that has failed in this way. */
    boolean lacksAnswer() {
        return isTemporary() || kind == Kind.REFUSED;
    }
}
