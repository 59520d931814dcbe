package io.weir.client.spring;

import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.springframework.security.authentication.UsernamePasswordAuthenticationToken;
import org.springframework.security.core.Authentication;
import org.springframework.security.web.authentication.WebAuthenticationDetails;

/** The logins that have succeeded in the last minute, as hashes with a key of this process. */
final class RightLogins {
    private static final Duration KEPT = Duration.ofMinutes(1);
    private static final int MAX_LOGINS = 10_000;

    private final String key = UUID.randomUUID().toString();
    private final Object lock = new Object();

    /** The nanoTime of each hash's last success. The oldest comes first. */
    private final Map<String, Long> successes = new LinkedHashMap<>();

    /** Returns "" for a login that may have a further secret, such as a one-time code. That is never remembered. */
    String hashOf(Authentication login, String address) {
        Object details = login.getDetails();
        boolean isPlain = login.getClass() == UsernamePasswordAuthenticationToken.class
                && (details == null || details.getClass() == WebAuthenticationDetails.class);
        if (isPlain
                && login.getPrincipal() instanceof String name
                && login.getCredentials() instanceof String password) {
            return Digest.of(Json.quote(List.of(key, address, name, password)));
        }
        return "";
    }

    boolean contains(String hash) {
        synchronized (lock) {
            evict();
            return successes.containsKey(hash);
        }
    }

    void record(String hash, boolean succeeded) {
        synchronized (lock) {
            successes.remove(hash);
            if (succeeded && !hash.isEmpty()) {
                successes.put(hash, System.nanoTime());
            }
        }
    }

    private void evict() {
        for (Iterator<Long> oldest = successes.values().iterator(); oldest.hasNext(); ) {
            long age = System.nanoTime() - oldest.next();
            if (age < KEPT.toNanos() && successes.size() <= MAX_LOGINS) {
                return;
            }
            oldest.remove();
        }
    }
}
