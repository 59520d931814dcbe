package io.weir.client;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** The default receiver of errors. It logs each message once a minute, and at most 16 different ones. */
final class ErrorLog implements Consumer<WeirException> {
    static final System.Logger LOGGER = System.getLogger("io.weir.client");
    private static final int MAX_MESSAGES = 16;

    private final Set<String> seen = ConcurrentHashMap.newKeySet();
    private volatile double until;

    @Override
    public void accept(WeirException error) {
        if (Time.now() >= until) {
            until = Time.now() + 60;
            seen.clear();
        }
        boolean isNew = seen.size() < MAX_MESSAGES && seen.add(error.getMessage());
        if (isNew) {
            LOGGER.log(error.level, "weir: " + error.getMessage().replaceAll("\\p{Cntrl}", "?"));
        }
    }
}
