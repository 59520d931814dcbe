package io.weir.client;

import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The monotonic clock, in seconds. It begins at 1, so that 0 can mean "never". */
final class Time {
    private static final long START = System.nanoTime();

    private Time() {}

    static double now() {
        return 1 + (System.nanoTime() - START) / 1e9;
    }

    static double seconds(Duration duration) {
        return duration.toSeconds() + duration.toNanosPart() / 1e9;
    }

    static Duration duration(double seconds) {
        return Duration.ofNanos(Math.round(seconds * 1e9));
    }

    /** Returns the milliseconds until an instant as a socket's timeout, for which 0 would mean "forever". */
    static int timeoutUntil(double instant) {
        return Math.max((int) Math.ceil((instant - now()) * 1000), 1);
    }

    /** Returns a time multiplied by a random 0.5 to 1.5. */
    static double jittered(double seconds) {
        return seconds * (0.5 + ThreadLocalRandom.current().nextDouble());
    }

    static void sleep(double seconds) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep((long) (seconds * 1e9));
    }

    /** Takes a permit unless an instant comes first. An interrupt does not end the wait, and stays set. */
    static boolean acquire(Semaphore permits, double until) {
        try {
            return permits.tryAcquire((long) ((until - now()) * 1e9), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            boolean acquired = acquire(permits, until);
            Thread.currentThread().interrupt();
            return acquired;
        }
    }

    /** Waits until a future is done or an instant has come. An interrupt does not end the wait, and stays set. */
    static void await(Future<?> future, double until) {
        boolean interrupted = false;
        while (!future.isDone() && now() < until) {
            try {
                future.get((long) ((until - now()) * 1e9), TimeUnit.NANOSECONDS);
            } catch (InterruptedException e) {
                interrupted = true;
            } catch (ExecutionException | TimeoutException e) {
                break;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
