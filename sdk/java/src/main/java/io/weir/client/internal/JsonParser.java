package io.weir.client.internal;

import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Parses one document of JSON. Arrays lose their nulls. */
final class JsonParser {
    private static final int MAX_DEPTH = 32;
    private static final int MAX_NUMBER_LENGTH = 64;

    /** A batch of 10,000 verdicts has fewer values. Without the bound, "{}," would take 30 times its size. */
    private static final int MAX_VALUES = 1_000_000;

    private static final DescriptionCache DESCRIPTIONS = new DescriptionCache();

    private final String text;
    private int at;
    private int values;

    JsonParser(String text) {
        this.text = text;
    }

    Json document() {
        expect('{');
        Json document = object(1);
        skipSpace();
        if (at < text.length()) {
            throw error("text follows the object");
        }
        return document;
    }

    private @Nullable Object value(int depth) {
        values++;
        if (depth > MAX_DEPTH || values > MAX_VALUES) {
            throw error("it is nested too deeply, or has too many values");
        }
        return switch (next()) {
            case '{' -> object(depth + 1);
            case '[' -> array(depth + 1);
            case '"' -> string();
            case 't' -> word("rue", true);
            case 'f' -> word("alse", false);
            case 'n' -> word("ull", null);
            default -> number();
        };
    }

    private Json object(int depth) {
        Map<String, @Nullable Object> fields = new LinkedHashMap<>(32);
        for (boolean more = opens('}'); more; more = continues('}')) {
            expect('"');
            String name = string();
            expect(':');
            fields.put(name, name.equals("description") ? description(depth) : value(depth));
        }
        return fields.isEmpty() ? Json.EMPTY : Json.of(fields);
    }

    private @Nullable Object description(int depth) {
        DescriptionCache.Entry known = DESCRIPTIONS.find(text, at);
        if (known != null) {
            at += known.text().length();
            return known.json();
        }
        int start = at;
        Object value = value(depth);
        if (value instanceof Json json) {
            DESCRIPTIONS.add(text, start, at, json);
        }
        return value;
    }

    private List<Object> array(int depth) {
        List<Object> items = new ArrayList<>();
        for (boolean more = opens(']'); more; more = continues(']')) {
            Object item = value(depth);
            if (item != null) {
                items.add(item);
            }
        }
        return items;
    }

    /** Reads the end of an empty object or array, or else returns true. */
    private boolean opens(char end) {
        if (next() == end) {
            return false;
        }
        at--;
        return true;
    }

    /** Reads a comma and returns true, or reads the end. */
    private boolean continues(char end) {
        char c = next();
        if (c != ',' && c != end) {
            throw error("a comma is missing");
        }
        return c == ',';
    }

    private String string() {
        StringBuilder unescaped = null;
        int start = at;
        for (char c = take(); c != '"'; c = take()) {
            if (c == '\\') {
                unescaped = unescaped == null ? new StringBuilder() : unescaped;
                unescaped.append(text, start, at - 1).append(escape());
                start = at;
            }
        }
        return unescaped == null
                ? text.substring(start, at - 1)
                : unescaped.append(text, start, at - 1).toString();
    }

    private char escape() {
        char c = take();
        if (c == 'u') {
            int code = 0;
            for (int i = 0; i < 4; i++) {
                code = 16 * code + HexFormat.fromHexDigit(take());
            }
            return (char) code;
        }
        int place = "\"\\/bfnrt".indexOf(c);
        if (place < 0) {
            throw error("an escape is unknown");
        }
        return "\"\\/\b\f\n\r\t".charAt(place);
    }

    private double number() {
        at--;
        int start = at;
        while (at < text.length() && "0123456789.-+eE".indexOf(text.charAt(at)) >= 0) {
            at++;
        }
        boolean plausible = at > start && at - start <= MAX_NUMBER_LENGTH;
        double number = plausible ? Double.parseDouble(text.substring(start, at)) : Double.NaN;
        if (!Double.isFinite(number)) {
            throw error("a value is malformed");
        }
        return number;
    }

    private @Nullable Boolean word(String rest, @Nullable Boolean value) {
        if (!text.startsWith(rest, at)) {
            throw error("a value is malformed");
        }
        at += rest.length();
        return value;
    }

    private void expect(char c) {
        if (next() != c) {
            throw error(c + " is missing");
        }
    }

    private char next() {
        skipSpace();
        return take();
    }

    private void skipSpace() {
        while (at < text.length() && text.charAt(at) <= ' ') {
            at++;
        }
    }

    private char take() {
        if (at == text.length()) {
            throw error("it ends early");
        }
        return text.charAt(at++);
    }

    private IllegalArgumentException error(String what) {
        return new IllegalArgumentException("bad JSON at character " + at + ": " + what);
    }
}
