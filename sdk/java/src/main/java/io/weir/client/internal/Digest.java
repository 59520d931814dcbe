package io.weir.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** Shortens values that are too long to send or to keep. */
public final class Digest {
    /** The length of a digest. */
    public static final int LENGTH = 71;

    private Digest() {}

    /** Returns "sha256:" and the hash of a string's UTF-8. */
    public static String of(String text) {
        return of(text.getBytes(UTF_8));
    }

    /** Returns "sha256:" and the hash. */
    public static String of(byte[] bytes) {
        try {
            return "sha256:"
                    + HexFormat.of()
                            .formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every JVM has SHA-256", e);
        }
    }
}
