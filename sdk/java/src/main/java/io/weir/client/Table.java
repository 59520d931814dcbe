package io.weir.client;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/** A map of bounded size. When it is full, it evicts the least important one of its oldest entries. */
final class Table<V> {
    private static final int MAX_ENTRIES = 50_000;
    private static final int EVICTION_SAMPLE = 8;

    /** An entry that is less important ends the sample. */
    private static final double LOW_IMPORTANCE = 0.05;

    private final Map<String, V> entries = new LinkedHashMap<>();
    private final ToDoubleFunction<V> importance;

    Table(ToDoubleFunction<V> importance) {
        this.importance = importance;
    }

    @Nullable
    V get(String id) {
        return entries.get(id);
    }

    @Nullable
    V remove(String id) {
        return entries.remove(id);
    }

    void put(String id, V value) {
        if (entries.size() >= MAX_ENTRIES && !entries.containsKey(id)) {
            evict();
        }
        entries.put(id, value);
    }

    /** The entries of the sample that stay become the newest, so that the next sample has others. */
    private void evict() {
        List<Map.Entry<String, V>> sample = new ArrayList<>(EVICTION_SAMPLE);
        Iterator<Map.Entry<String, V>> oldest = entries.entrySet().iterator();
        int victim = 0;
        double least = Double.POSITIVE_INFINITY;
        while (sample.size() < EVICTION_SAMPLE && least >= LOW_IMPORTANCE) {
            Map.Entry<String, V> entry = Map.Entry.copyOf(oldest.next());
            oldest.remove();
            double own = importance.applyAsDouble(entry.getValue());
            if (own < least) {
                victim = sample.size();
                least = own;
            }
            sample.add(entry);
        }
        sample.remove(victim);
        sample.forEach(entry -> entries.put(entry.getKey(), entry.getValue()));
    }
}
