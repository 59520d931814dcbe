package io.weir.client;

import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.concurrent.ThreadLocalRandom;

/**
 * One check as it is sent.
 *
 * @param fields its JSON without the braces and the id
 * @param id its check_id, or empty
 * @param holds whether an allow holds a reservation or a turn, which has to be given back if no caller gets it
 */
record Request(String fields, String id, boolean holds) {
    /** The generator of each thread is seeded by the clock, so two processes could draw the same numbers. */
    private static final long SALT = new SecureRandom().nextLong();

    /** Returns 64 random bits in hexadecimal. */
    static String newId() {
        return HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextLong() ^ SALT);
    }
}
