package io.weir.client;

import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Owns all threads of a client, and reports the errors that no caller gets. */
final class Background {
    private static final int RETRY_THREADS = 16;

    /** Further jobs get only the attempt that their caller makes. Settlements and cancels are then kept at once. */
    private static final int MAX_JOBS = 10_000;

    /** The estimated bytes of all settlements and cancels that wait for an attempt. */
    private static final int MAX_SIZE = 64 << 20;

    /** The estimated bytes of a settlement or a cancel without its strings. */
    private static final int OVERHEAD = 1024;

    /** The threads that send the kept jobs once a node responds. */
    private static final int SENDERS = 8;

    private final Consumer<WeirException> onError;
    private final Set<Thread> threads = ConcurrentHashMap.newKeySet();
    private final Set<Job> jobs = ConcurrentHashMap.newKeySet();

    private final Queue<Job> kept = new ConcurrentLinkedQueue<>();

    /** Has a permit for each byte that is left of {@link #MAX_SIZE}. */
    private final Semaphore room = new Semaphore(MAX_SIZE);

    /** Is held while kept jobs are sent, so that closing waits for an attempt. */
    private final Object sending = new Object();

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
        start(new Job(failure, attempt, 0), delay);
    }

    /**
     * Is {@link #retry} for a settlement or a cancel, which is then kept until a node responds. The size is the bytes
     * of the strings that the attempt holds. The attempt must not refer to the request that has caused it.
     */
    void deliver(String failure, double delay, int size, Runnable attempt) {
        start(new Job(failure, attempt, OVERHEAD + size), delay);
    }

    /** Sends the kept jobs now, and then a second after each round. */
    void keepSending() {
        sendKept();
        var _ = after(1, this::keepSending);
    }

    /** Attempts the oldest kept job. If a node responds, several senders go on, each until an attempt fails. */
    private void sendKept() {
        synchronized (sending) {
            if (sendOldest()) {
                Stream.generate(() -> CompletableFuture.runAsync(this::sendUntilFailure, this::execute))
                        .limit(SENDERS)
                        .toList()
                        .forEach(CompletableFuture::join);
            }
        }
    }

    private void sendUntilFailure() {
        boolean ended = true;
        while (ended) {
            ended = sendOldest();
        }
    }

    /** Reports whether a kept job has ended. One to which no node responds goes behind the others. */
    private boolean sendOldest() {
        Job job = kept.poll();
        return job != null && job.attempt();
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
        int lost;
        synchronized (sending) {
            lost = jobs.size() + kept.size();
        }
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

        /** The estimated bytes of a settlement or a cancel. It is 0 for any other job, which is not kept. */
        private final int size;

        /** Whether the job has taken its size from {@link #room}. */
        private boolean hasRoom;

        /** Whether the job has been among the kept ones, which have no retries of their own. */
        private boolean wasKept;

        Job(String failure, Runnable attempt, int size) {
            this.failure = failure;
            this.attempt = attempt;
            this.size = size;
        }

        @Override
        public void run() {
            attempt();
        }

        /** Makes one attempt, and reports false if no node has responded. */
        boolean attempt() {
            try {
                attempt.run();
                end();
            } catch (WeirException e) {
                double delay = wasKept ? 0 : backoff.delayAfter(e);
                if (delay > 0) {
                    schedule(delay);
                } else if (size > 0 && e.isTemporary() && takeRoom()) {
                    keep();
                } else {
                    fail(e.getMessage());
                }
                return !e.isTemporary();
            } catch (RuntimeException e) {
                fail(e.toString());
            }
            return true;
        }

        void schedule(double delay) {
            boolean tooMany = jobs.size() > MAX_JOBS;
            if ((tooMany && size == 0) || !takeRoom()) {
                fail("too many calls wait for a node");
                return;
            } else if (tooMany) {
                keep();
                return;
            }
            try {
                var _ = retries.schedule(this, (long) (delay * 1e9), TimeUnit.NANOSECONDS);
            } catch (RejectedExecutionException e) {
                fail("the client is closed");
            }
        }

        private boolean takeRoom() {
            hasRoom = hasRoom || room.tryAcquire(size);
            return hasRoom;
        }

        private void keep() {
            wasKept = true;
            kept.add(this);
            stopRetrying();
        }

        private void fail(String why) {
            warn(failure + ": " + why);
            end();
        }

        private void end() {
            if (hasRoom) {
                room.release(size);
            }
            stopRetrying();
        }

        private void stopRetrying() {
            jobs.remove(this);
            done.complete(true);
        }
    }
}
