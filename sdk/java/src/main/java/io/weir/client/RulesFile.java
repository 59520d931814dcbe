package io.weir.client;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** The file that has the rules of a client that starts while no node responds. One thread uses it at a time. */
final class RulesFile {
    private static final int MAX_SIZE = 4 << 20;

    /** After this time without use, a file in the default folder is removed. */
    private static final Duration UNUSED_FOR = Duration.ofDays(30);

    private static final Pattern TEST_RUNNER = Pattern.compile("org\\.(junit|testng|springframework\\.test)\\.");

    /** It is empty if the client has no file. */
    private final String path;

    private final boolean isDefault;
    private final String domain;
    private final Consumer<String> log;

    /** The rules that a node has given last. */
    private String text = "";

    /** A pattern of null stands for the default. */
    RulesFile(@Nullable String pattern, String domain, String nodes, Consumer<String> log) {
        this.domain = domain;
        this.log = log;
        isDefault = pattern == null;
        path = (pattern == null ? defaultPattern(nodes) : pattern).replace("{domain}", domain.replace(":", "%3A"));
    }

    /** Returns the rules. They are empty if the file is of no use, which it logs. */
    Json load() {
        if (path.isEmpty() || (isDefault && !new File(path).exists())) {
            return Json.EMPTY;
        }
        Json rules = read(why -> log.accept("the file of rules " + path + " is ignored: " + why));
        return rules.text("domain").equals(domain) ? rules : Json.EMPTY;
    }

    /** Marks the file as used, or writes it again if it is gone. */
    void touch() {
        File file = new File(path);
        if (!file.setLastModified(System.currentTimeMillis()) && !file.exists()) {
            write(_ -> {});
        }
    }

    /** Replaces the file, unless the user has named one that has something else. */
    void save(String newText) {
        text = newText;
        String owner = read(_ -> {}).text("domain");
        if (owner.isEmpty() && (isDefault || new File(path).length() == 0)) {
            write(e -> log.accept("the rules are not saved, so a start during an outage will limit nothing: "
                    + "name a file on a writable volume: " + e));
        } else if (owner.equals(domain)) {
            write(_ -> {}); // a file that a read-only container has brought along is still of use
        }
    }

    /** Returns the rules of any domain, and says why if they are not those of this client. */
    private Json read(Consumer<String> onProblem) {
        try (InputStream in = Files.newInputStream(Path.of(path))) {
            byte[] bytes = in.readNBytes(MAX_SIZE + 1);
            boolean isUtf16 = bytes.length > 0 && (bytes[0] & 0xfe) == 0xfe; // as PowerShell redirects output
            Json rules = bytes.length > MAX_SIZE
                    ? Json.EMPTY
                    : Json.parse(new String(bytes, isUtf16 ? UTF_16 : UTF_8).replaceFirst("^\ufeff", ""));
            if (rules.text("domain").isEmpty() || rules.number("tag") == 0 || rules.flag("unchanged")) {
                onProblem.accept("it has no rules, or more than 4 MiB: write it with `weir policy rules`");
                return Json.EMPTY;
            } else if (!rules.text("domain").equals(domain)) {
                onProblem.accept("it has the rules of another domain: write {domain} in the path");
            }
            return rules;
        } catch (IOException | IllegalArgumentException e) {
            onProblem.accept(e.toString());
            return Json.EMPTY;
        }
    }

    private void write(Consumer<Exception> onFailure) {
        if (path.isEmpty()) {
            return;
        }
        try {
            Path folder = Files.createDirectories(Path.of(path).toAbsolutePath().resolveSibling("."));
            File[] others = isDefault ? folder.toFile().listFiles() : null;
            for (File other : others == null ? new File[0] : others) {
                var _ = System.currentTimeMillis() - other.lastModified() > UNUSED_FOR.toMillis() && other.delete();
            }
            Path temporary = Files.createTempFile(folder, ".weir-rules", ".tmp"); // it has mode 0600
            try {
                Files.writeString(temporary, text, StandardOpenOption.SYNC);
                Files.move(temporary, Path.of(path), StandardCopyOption.ATOMIC_MOVE);
            } finally {
                Files.deleteIfExists(temporary);
            }
        } catch (IOException | IllegalArgumentException e) {
            onFailure.accept(e);
        }
    }

    /** Returns an empty string in a test, and if the user has no cache directory. */
    private static String defaultPattern(String nodes) {
        boolean isTest = Boolean.getBoolean("weir.testing")
                || StackWalker.getInstance()
                        .walk(frames -> frames.anyMatch(frame ->
                                TEST_RUNNER.matcher(frame.getClassName()).lookingAt()));
        String home = Objects.requireNonNullElse(System.getenv("HOME"), System.getProperty("user.home"));
        String usual = home + (System.getProperty("os.name").startsWith("Mac") ? "/Library/Caches" : "/.cache");
        String cache = System.getenv().getOrDefault("XDG_CACHE_HOME", "");
        cache = new File(cache).isAbsolute() ? cache : System.getenv().getOrDefault("LOCALAPPDATA", usual);
        // The program is the jar, the source file or the main class, without its arguments.
        String program =
                System.getProperty("sun.java.command", "").replaceFirst("(?s)(.*?\\.(?:jar|war|java)\\b|\\S*).*", "$1");
        String hash = Digest.of(Json.quote(List.of(program, System.getProperty("user.dir"), nodes)));
        String name = hash.substring(Digest.LENGTH - 24) + "-{domain}.json";
        return isTest || !new File(cache).isAbsolute() ? "" : cache + "/weir/rules/" + name;
    }
}
