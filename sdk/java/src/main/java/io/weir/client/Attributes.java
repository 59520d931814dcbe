package io.weir.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Writes attributes as nodes get them. Values that are too long are hashed, as the Go package httpattr does. */
final class Attributes {
    /** The bytes of an attribute or a key. */
    private static final int MAX_VALUE = 2048;

    private static final int MAX_ATTRIBUTES = 32;
    private static final int MAX_NAME = 64;

    private Attributes() {}

    static Map<String, String> of(Map<String, ? extends @Nullable Object> given) {
        Map<String, String> attributes = new LinkedHashMap<>();
        given.forEach((name, value) -> {
            String text = textOf(name, value);
            if (!text.isEmpty()) {
                attributes.put(name, text);
            }
        });
        for (String name : given.keySet()) {
            String text = attributes.get(name);
            if (text == null || fits(text, MAX_VALUE)) {
                continue;
            }
            boolean isPath = name.equals("path") || name.equals("weir.raw_path");
            attributes.put(name, isPath ? shortPath(text) : Digest.of(text));
            if (attributes.size() < MAX_ATTRIBUTES) {
                String endsName = "weir.ends:" + name;
                attributes.put(endsName.substring(0, Math.min(endsName.length(), MAX_NAME)), ends(text));
            }
        }
        return attributes;
    }

    static String json(Map<String, String> attributes) {
        StringBuilder json = new StringBuilder(256).append("\"attributes\":{");
        String separator = "";
        for (Map.Entry<String, String> attribute : attributes.entrySet()) {
            Json.appendQuoted(json.append(separator), attribute.getKey());
            Json.appendQuoted(json.append(':'), attribute.getValue());
            separator = ",";
        }
        return json.append('}').toString();
    }

    static String shortKey(String key) {
        return shorten(key, MAX_VALUE);
    }

    /** Refuses other types, because a string such as "User@1b6d3586" would give each request a count of its own. */
    private static String textOf(String name, @Nullable Object value) {
        return switch (value) {
            case null -> "";
            case Double number when Double.isFinite(number) -> Json.decimal(number);
            case CharSequence _, Number _, Boolean _, Enum<?> _, UUID _ -> value.toString();
            default ->
                throw new IllegalArgumentException("the attribute " + name + " is a "
                        + value.getClass().getName() + ": give a string or a number");
        };
    }

    private static boolean fits(String text, int size) {
        return text.length() <= size / 3 || (text.length() <= size && text.getBytes(UTF_8).length <= size);
    }

    private static String shorten(String text, int size) {
        return fits(text, size) ? text : Digest.of(text);
    }

    /** Hashes the long segments of a path, and then its middle, so that policies for its prefix still apply. */
    private static String shortPath(String path) {
        String shorter = path;
        for (int size : new int[] {MAX_VALUE, Digest.LENGTH}) {
            shorter = Stream.of(shorter.split("/", -1))
                    .map(segment -> shortSegment(segment, size))
                    .collect(Collectors.joining("/"));
            if (fits(shorter, MAX_VALUE)) {
                return shorter;
            }
        }
        String bytes = bytesOf(shorter);
        int half = (MAX_VALUE - Digest.LENGTH) / 2;
        int head = bytes.lastIndexOf('/', half - 1) + 1;
        int tail = bytes.indexOf('/', bytes.length() - half);
        String middle = Digest.of(bytes.substring(head, tail).getBytes(ISO_8859_1));
        return textOfBytes(bytes.substring(0, head) + middle + bytes.substring(tail));
    }

    /** Hashes the name and the parameters separately, so that parameters cannot hide the name from policies. */
    private static String shortSegment(String segment, int size) {
        String[] parts = segment.split(";", 2);
        return shorten(parts[0], size) + (parts.length == 1 ? "" : ";" + shorten(parts[1], Digest.LENGTH));
    }

    /** Returns the start and the end of a hashed value, which nodes compare with globs. */
    private static String ends(String text) {
        String bytes = bytesOf(text);
        int half = (MAX_VALUE - 1) / 2;
        int tail = bytes.length() - half;
        String seam = bytes.substring(half, tail).contains("/") ? "/" : "?";
        return textOfBytes(bytes.substring(0, half) + seam + bytes.substring(tail))
                .replace("\ufffd", "");
    }

    /** Returns a string with one character for each byte of UTF-8. */
    private static String bytesOf(String text) {
        return new String(text.getBytes(UTF_8), ISO_8859_1);
    }

    private static String textOfBytes(String bytes) {
        return new String(bytes.getBytes(ISO_8859_1), UTF_8);
    }
}
