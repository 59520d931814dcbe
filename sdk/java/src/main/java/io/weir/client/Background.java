package io.weir.client;

import io.weir.client.internal.Mutex;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Owns all threads of a client, and reports the errors that no caller gets. */
final class Background {
    private static final int RETRY_THREADS = 16;

    /** Further jobs get only the attempt that their caller makes. */
    private static final int MAX_JOBS = 10_000;

    /** The most settlements and cancels that are kept after the time of {@link Backoff}. */
    private static final int MAX_KEPT = 10_000;

    private final Consumer<WeirException> onError;
    private final Set<Thread> threads = ConcurrentHashMap.newKeySet();
    private final Set<Job> jobs = ConcurrentHashMap.newKeySet();

    private final Queue<Job> kept = new LinkedBlockingQueue<>(MAX_KEPT);

    /** Is held while kept jobs are sent, so that closing waits for an attempt. */
    private final Mutex sending = new Mutex();

    /** A worker serves a caller that waits, a renewal, a probe or an open attempt, so those bound their number. */
    private final ExecutorService workers = Executors.newCachedThreadPool(this::newThread);

    private final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(1, this::newThread);
    private final ScheduledThreadPoolExecutor retries = new ScheduledThreadPoolExecutor(RETRY_THREADS, this::newThread);

    Background(Consumer<WeirException> onError) {
        this.onError = onError;
        timer.setRemoveOnCancelPolicy(true);
        retries.setKeepAliveTime(1, TimeUnit.MINUTES);
        retries.allowCoreThreadTimeOut(true);
    }

    void report(WeirException error) {
        try {
            onError.accept(error);
        } catch (RuntimeException e) {
            ErrorLog.LOGGER.log(System.Logger.Level.WARNING, "weir: onError has failed for: " + error.getMessage(), e);
        }
    }

    void warn(String message) {
        report(new WeirException(WeirException.Kind.WARNING, message));
    }

    /** Runs a task on a worker. After close, the caller runs it, and its calls fail at once. */
    void execute(Runnable task) {
        try {
            workers.execute(task);
        } catch (RejectedExecutionException e) {
            task.run();
        }
    }

    /** Runs a task on a worker after a delay, unless the client is closed by then. */
    Future<?> after(double delay, Runnable task) {
        try {
            return timer.schedule(() -> workers.execute(task), (long) (delay * 1e9), TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /**
     * Makes attempts until one succeeds or the time of {@link Backoff} ends, and then reports the failure. With a
     * delay of 0, the caller makes the first attempt.
     */
    void retry(String failure, double delay, Runnable attempt) {
        start(new Job(failure, attempt, false), delay);
    }

    /** Is {@link #retry} for a settlement or a cancel, which is then kept until a node responds. */
    void deliver(String failure, double delay, Runnable attempt) {
        start(new Job(failure, attempt, true), delay);
    }

    /** Sends the kept jobs now, and then a second after each round. */
    void keepSending() {
        sendKept();
        var unused = after(1, this::keepSending);
    }

    /** Makes one attempt of each kept job, until one fails. That one goes behind the others. */
    private void sendKept() {
        sending.run(() -> {
            for (Job job = kept.poll(); job != null; job = job.isKept ? null : kept.poll()) {
                job.run();
            }
        });
    }

    private void start(Job job, double delay) {
        jobs.add(job);
        if (delay == 0) {
            job.run();
        } else {
            job.schedule(delay);
        }
    }

    /** Waits for the jobs of {@link #retry}, also for one that a job starts, and reports those that do not end. */
    void awaitJobs(double timeout) {
        double until = Time.now() + 2 * (Backoff.RETRY_TIME + timeout);
        while (!jobs.isEmpty() && Time.now() < until) {
            jobs.forEach(job -> Time.await(job.done, until));
        }
        sendKept();
        int lost = sending.get(() -> jobs.size() + kept.size());
        if (lost > 0) {
            warn("closed before " + lost + " settlements and releases were sent");
        }
    }

    /** Ends all threads. One that is in a lookup of DNS cannot be stopped, and is awaited for 5 s. */
    void close() {
        List.of(timer, retries, workers).forEach(ExecutorService::shutdownNow);
        double until = Time.now() + 5;
        try {
            for (Thread thread : threads) {
                if (!thread.equals(Thread.currentThread())) {
                    thread.join(Time.timeoutUntil(until));
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private Thread newThread(Runnable task) {
        threads.removeIf(thread -> thread.getState() == Thread.State.TERMINATED);
        Thread thread = new Thread(null, task, "weir-client", 0, false);
        thread.setDaemon(true);
        thread.setContextClassLoader(Background.class.getClassLoader());
        threads.add(thread);
        return thread;
    }

    private final class Job implements Runnable {
        final CompletableFuture<Boolean> done = new CompletableFuture<>();
        private final Backoff backoff = new Backoff(Double.POSITIVE_INFINITY);
        private final String failure;
        private final Runnable attempt;
        private final boolean mayBeKept;

        /** Whether its last attempt has put it among the kept jobs. */
        volatile boolean isKept;

        Job(String failure, Runnable attempt, boolean mayBeKept) {
            this.failure = failure;
            this.attempt = attempt;
            this.mayBeKept = mayBeKept;
        }

        @Override
        public void run() {
            isKept = false;
            try {
                attempt.run();
                end();
            } catch (WeirException e) {
                double delay = backoff.delayAfter(e);
                if (delay > 0) {
                    schedule(delay);
                    return;
                }
                isKept = mayBeKept && e.isTemporary() && kept.offer(this);
                if (isKept) {
                    end();
                } else {
                    fail(e.getMessage());
                }
            } catch (RuntimeException e) {
                fail(e.toString());
            }
        }

        void schedule(double delay) {
            if (jobs.size() > MAX_JOBS) {
                fail("too many calls wait for a node");
                return;
            }
            try {
                var unused = retries.schedule(this, (long) (delay * 1e9), TimeUnit.NANOSECONDS);
            } catch (RejectedExecutionException e) {
                fail("the client is closed");
            }
        }

        private void fail(String why) {
            warn(failure + ": " + why);
            end();
        }

        private void end() {
            jobs.remove(this);
            done.complete(true);
        }
    }
}
