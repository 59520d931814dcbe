package io.weir.client.internal;

import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/** A reentrant lock. It takes the place of {@code synchronized}, which pins virtual threads before Java 24. */
public final class Mutex {
    private final ReentrantLock lock = new ReentrantLock();

    /** Runs an action under the lock. */
    public void run(Runnable action) {
        lock.lock();
        try {
            action.run();
        } finally {
            lock.unlock();
        }
    }

    /** Computes a value under the lock. */
    public <T> T get(Supplier<T> value) {
        lock.lock();
        try {
            return value.get();
        } finally {
            lock.unlock();
        }
    }
}
