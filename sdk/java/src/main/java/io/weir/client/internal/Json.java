package io.weir.client.internal;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** An object of JSON. A field that is missing or null, or has another type, reads as the zero value. */
public final class Json {
    /** The object without fields. */
    public static final Json EMPTY = new Json(Map.of());

    private final Map<String, ? extends @Nullable Object> fields;

    private Json(Map<String, ? extends @Nullable Object> fields) {
        this.fields = fields;
    }

    /** Wraps fields, whose numbers must be doubles. */
    public static Json of(Map<String, ? extends @Nullable Object> fields) {
        return new Json(fields);
    }

    /** Parses an object, or throws {@link IllegalArgumentException}. */
    public static Json parse(String text) {
        return new JsonParser(text).document();
    }

    /** Returns a string as JSON. Half of a surrogate pair becomes U+FFFD. */
    public static String quote(String text) {
        return appendQuoted(new StringBuilder(text.length() + 2), text).toString();
    }

    /** Returns strings as an array of JSON. */
    public static String quote(List<String> texts) {
        StringBuilder json = new StringBuilder("[");
        String separator = "";
        for (String text : texts) {
            appendQuoted(json.append(separator), text);
            separator = ",";
        }
        return json.append(']').toString();
    }

    /** Appends what {@link #quote(String)} returns. */
    public static StringBuilder appendQuoted(StringBuilder json, String text) {
        json.append('"');
        int copied = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c >= ' ' && c != '"' && c != '\\' && !Character.isSurrogate(c)) {
                continue;
            } else if (Character.isSupplementaryCodePoint(text.codePointAt(i))) {
                i++;
                continue;
            }
            json.append(text, copied, i);
            copied = i + 1;
            if (c < ' ') {
                json.append("\\u00").append(HexFormat.of().toHexDigits((byte) c));
            } else if (Character.isSurrogate(c)) {
                json.append('\ufffd');
            } else {
                json.append('\\').append(c);
            }
        }
        return json.append(text.substring(copied)).append('"');
    }

    /** Returns a finite number with at most 12 decimals, and without an exponent. */
    public static String decimal(double number) {
        return BigDecimal.valueOf(number)
                .setScale(12, RoundingMode.HALF_EVEN)
                .stripTrailingZeros()
                .toPlainString();
    }

    public Set<String> names() {
        return fields.keySet();
    }

    public boolean has(String name) {
        return fields.get(name) != null;
    }

    public boolean flag(String name) {
        return fields.get(name) instanceof Boolean value && value;
    }

    public double number(String name) {
        return fields.get(name) instanceof Double value ? value : 0;
    }

    public String text(String name) {
        return fields.get(name) instanceof String value ? value : "";
    }

    public Json object(String name) {
        return fields.get(name) instanceof Json value ? value : EMPTY;
    }

    /** Returns the items of an array that have a type: {@code Json}, {@code String} or {@code Double}. */
    public <T> List<T> list(String name, Class<T> type) {
        if (!(fields.get(name) instanceof List<?> items)) {
            return List.of();
        }
        List<T> typed = new ArrayList<>(items.size());
        for (Object item : items) {
            if (type.isInstance(item)) {
                typed.add(type.cast(item));
            }
        }
        return Collections.unmodifiableList(typed);
    }

    /** Reports whether two objects have the same fields, with equal values in all but one. */
    @SuppressWarnings("ReferenceEquality") // an object from DescriptionCache is usually compared with itself
    public boolean equalsExcept(String ignored, Json other) {
        if (this == other) {
            return true;
        } else if (fields.size() != other.fields.size()) {
            return false;
        }
        for (Map.Entry<String, ? extends @Nullable Object> field : fields.entrySet()) {
            Object value = other.fields.get(field.getKey());
            boolean isMissing = value == null && !other.fields.containsKey(field.getKey());
            if (isMissing || !(field.getKey().equals(ignored) || Objects.equals(field.getValue(), value))) {
                return false;
            }
        }
        return true;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Json json && fields.equals(json.fields);
    }

    @Override
    public int hashCode() {
        return fields.hashCode();
    }
}
