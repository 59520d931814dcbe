package io.weir.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Supplier;

/** A file with a key, which is read at most once a second. While it is missing or empty, the last key stays. */
final class KeyFile implements Supplier<String> {
    private static final int MAX_SIZE = 17 << 10;

    private final Path path;
    private volatile String key;
    private volatile double nextRead;

    KeyFile(Path path) {
        this.path = path;
        key = read();
    }

    @Override
    public String get() {
        if (Time.now() >= nextRead) {
            nextRead = Time.now() + 1;
            try {
                String current = read();
                key = current.isEmpty() ? key : current;
            } catch (UncheckedIOException | IllegalArgumentException e) {
                // The nodes refuse the last key once it has expired, and that is reported.
            }
        }
        return key;
    }

    private String read() {
        try (InputStream in = Files.newInputStream(path)) {
            return Cluster.checkedKey(new String(in.readNBytes(MAX_SIZE), UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException("the key file " + path + " cannot be read", e);
        }
    }
}
