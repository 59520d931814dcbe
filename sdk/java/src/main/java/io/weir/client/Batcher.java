package io.weir.client;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;

/**
 * Lets concurrent checks share a call. A caller that finds a free slot makes its own call. The others queue, and a
 * worker sends them as one batch as soon as a slot is free. No timer delays a check.
 */
final class Batcher {
    /** The calls that are open at once. A slow call gives up its slot, so that a silent node holds up no queue. */
    private static final int SLOTS = 2;

    private static final int MAX_CHECKS = 256;

    /** The characters of a batch, each of up to three bytes. A node reads 1 MiB. */
    private static final int MAX_LENGTH = 200 << 10;

    private record Queued(Request request, CompletableFuture<Outcome> outcome) {}

    private final Cluster cluster;
    private final Returns returns;
    private final boolean repeatable;

    /** Guards the queue and the slots. The queue has one entry for each caller that waits. */
    private final Object lock = new Object();

    private final Queue<Queued> queue = new ArrayDeque<>();
    private int freeSlots = SLOTS;

    /** One batcher has either checks that are safe to repeat, or checks that are not. */
    Batcher(Cluster cluster, Returns returns, boolean repeatable) {
        this.cluster = cluster;
        this.returns = returns;
        this.repeatable = repeatable;
    }

    Outcome send(Request request) {
        Queued own = new Queued(request, new CompletableFuture<>());
        boolean hasSlot;
        synchronized (lock) {
            hasSlot = takeSlotOrQueue(own);
        }
        if (hasSlot) {
            SharedCall call = new SharedCall(List.of(own));
            try {
                call.run();
            } finally {
                call.passSlotOn();
            }
        }
        return own.outcome.join();
    }

    /** The caller holds the lock. */
    private boolean takeSlotOrQueue(Queued check) {
        if (freeSlots == 0) {
            queue.add(check);
            return false;
        }
        freeSlots--;
        return true;
    }

    /** Returns the next batch for the holder of a slot. If there is none, the slot becomes free. */
    private List<Queued> nextBatch() {
        synchronized (lock) {
            List<Queued> batch = new ArrayList<>(Math.min(queue.size(), MAX_CHECKS));
            int length = 0;
            while (!queue.isEmpty() && batch.size() < MAX_CHECKS) {
                length += queue.element().request.fields().length();
                if (length > MAX_LENGTH && !batch.isEmpty()) {
                    break;
                }
                batch.add(queue.remove());
            }
            if (batch.isEmpty()) {
                freeSlots++;
            }
            return batch;
        }
    }

    private void sendBatches(List<Queued> first) {
        List<Queued> batch = first;
        while (!batch.isEmpty()) {
            SharedCall call = new SharedCall(batch);
            call.run();
            batch = call.hasSlot ? nextBatch() : List.of();
        }
    }

    private final class SharedCall extends CheckCall {
        private final List<Queued> batch;
        private boolean hasSlot = true;

        SharedCall(List<Queued> batch) {
            super(batch.stream().map(Queued::request).toList(), Batcher.this.repeatable, false);
            this.batch = batch;
        }

        /** Gives each caller its outcome. It does not throw, since they would wait forever. */
        void run() {
            try {
                List<Outcome> outcomes = send(cluster, returns, Time.now() + cluster.timeout);
                boolean refusedForOne = batch.size() > 1 && failure instanceof NodeError e && e.placeInBatch() >= 0;
                for (int i = 0; i < batch.size(); i++) {
                    if (refusedForOne) {
                        sendAlone(batch.get(i));
                    } else {
                        batch.get(i).outcome.complete(outcomes.get(i));
                    }
                }
            } catch (RuntimeException | Error e) {
                batch.forEach(check -> check.outcome.completeExceptionally(e));
            }
        }

        void passSlotOn() {
            List<Queued> next = hasSlot ? nextBatch() : List.of();
            hasSlot = false;
            if (!next.isEmpty()) {
                cluster.background.execute(() -> sendBatches(next));
            }
        }

        @Override
        void onSlow() {
            passSlotOn();
        }

        @Override
        void onEarlyAllow(int place, Verdict verdict) {
            batch.get(place).outcome.complete(Outcome.of(verdict));
        }

        private void sendAlone(Queued check) {
            SharedCall alone = new SharedCall(List.of(check));
            alone.hasSlot = false;
            cluster.background.execute(alone::run);
        }
    }
}
