package io.weir.client.internal;

import java.util.regex.Pattern;

/** Reads the costs of attributes and headers. */
public final class Amounts {
    private static final Pattern AMOUNT =
            Pattern.compile("(\\d{1,40}(\\.\\d{0,40})?|\\.\\d{1,40})([eE][-+]?\\d{1,3})?");

    private Amounts() {}

    /** Returns a number that is not negative, or NaN if nodes would refuse the string. */
    public static double parse(String text) {
        return AMOUNT.matcher(text).matches() ? Double.parseDouble(text) : Double.NaN;
    }
}
