package io.weir.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;

class DescriptionCacheTest {
    private final DescriptionCache cache = new DescriptionCache();

    @Test
    void aRepeatedDescriptionIsParsedOnce() {
        Json first = Json.parse("{\"description\":{\"limit\":5},\"remaining\":4}");
        Json second = Json.parse("{\"allowed\":true,\"description\":{\"limit\":5},\"remaining\":3}");
        assertSame(first.object("description"), second.object("description"));
        assertEquals(3, second.number("remaining"));
    }

    @Test
    void aChangedDescriptionIsParsedAgain() {
        for (int limit : new int[] {5, 50, 6, 5}) {
            Json verdict = Json.parse("{\"description\":{\"limit\":" + limit + "}}");
            assertEquals(limit, verdict.object("description").number("limit"));
        }
        assertThrows(IllegalArgumentException.class, () -> Json.parse("{\"description\":{\"limit\":5"));
    }

    @Test
    void theOldestEntryIsEvicted() {
        for (int i = 0; i <= DescriptionCache.MAX_ENTRIES; i++) {
            add("{\"limit\":" + i + "}");
        }
        assertNull(cache.find("{\"limit\":0}", 0));
        assertNotNull(cache.find("{\"limit\":1}", 0));
    }

    @Test
    void aLongDescriptionIsNotKept() {
        String text = "{\"name\":\"" + "a".repeat(DescriptionCache.MAX_LENGTH) + "\"}";
        add(text);
        assertNull(cache.find(text, 0));
    }

    private void add(String text) {
        cache.add(text, 0, text.length(), Json.parse(text));
    }
}
