package io.weir.client.internal;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * The descriptions of verdicts that were parsed last. Most verdicts repeat one, and it is often the larger part of
 * their JSON. An entry is found by its whole text, so it cannot be stale. Any thread may use the cache.
 */
final class DescriptionCache {
    static final int MAX_ENTRIES = 16;

    /** A description of more characters is not kept. */
    static final int MAX_LENGTH = 8 << 10;

    record Entry(String text, Json json) {}

    private final AtomicReferenceArray<@Nullable Entry> entries = new AtomicReferenceArray<>(MAX_ENTRIES);
    private final AtomicInteger added = new AtomicInteger();

    /** Returns the entry whose text a document has at an offset. */
    @Nullable
    Entry find(String document, int offset) {
        for (int i = 0; i < MAX_ENTRIES; i++) {
            Entry entry = entries.get(i);
            if (entry != null && document.startsWith(entry.text, offset)) {
                return entry;
            }
        }
        return null;
    }

    /** Keeps the object that was parsed from a part of a document. If the cache is full, it evicts the oldest entry. */
    void add(String document, int start, int end, Json json) {
        if (end - start <= MAX_LENGTH) {
            int place = Math.floorMod(added.getAndIncrement(), MAX_ENTRIES);
            entries.set(place, new Entry(document.substring(start, end), json));
        }
    }
}
