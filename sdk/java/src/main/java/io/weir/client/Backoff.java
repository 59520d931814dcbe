package io.weir.client;

/** The delays between the tries of one call. They double from 50 ms to 1 s. */
final class Backoff {
    /** The seconds of retries, which cover the replacement of a crashed owner. */
    static final double RETRY_TIME = 15;

    private final double end;
    private double step = 0.05;

    Backoff(double deadline) {
        end = Math.min(Time.now() + RETRY_TIME, deadline);
    }

    /** Returns the delay before the next try, or 0 if there is to be none. */
    double delayAfter(WeirException error) {
        double delay = Time.jittered(step);
        step = Math.min(2 * step, 1);
        return error.isTemporary() && Time.now() + delay < end ? delay : 0;
    }
}
