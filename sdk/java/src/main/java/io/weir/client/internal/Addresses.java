package io.weir.client.internal;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads and writes IP addresses. It never asks DNS. */
public final class Addresses {
    private static final Pattern IPV4 = Pattern.compile("((25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)(\\.(?!$)|$)){4}");
    private static final Pattern IPV6 = Pattern.compile("\\[?([\\da-fA-F]*:[\\da-fA-F:.]{1,44})(%[^\\]]*)?]?");
    private static final Pattern WITH_PORT = Pattern.compile("([\\d.]+|\\[[^\\]]+]):\\d{1,5}");

    private Addresses() {}

    /** Parses the address of a client, to which some gateways add its port. */
    public static @Nullable InetAddress parseRemote(String text) {
        Matcher withPort = WITH_PORT.matcher(text);
        return parse(withPort.matches() ? withPort.group(1) : text);
    }

    /** Returns the address of a string, which may have brackets and a zone, or null if it is none. */
    public static @Nullable InetAddress parse(String text) {
        try {
            if (IPV4.matcher(text).matches()) {
                return InetAddress.getByName(text);
            }
            Matcher ipv6 = IPV6.matcher(text);
            return ipv6.matches() ? InetAddress.getByName("[" + ipv6.group(1) + "]") : null;
        } catch (UnknownHostException e) {
            return null;
        }
    }

    /** Returns the form of RFC 5952, in which "::" stands for the longest run of zeros. */
    public static String format(InetAddress address) {
        String text = address.getHostAddress();
        if (text.indexOf(':') < 0) {
            return text;
        }
        String padded = ":" + text + ":";
        for (int zeros = 8; zeros >= 2; zeros--) {
            int at = padded.indexOf(":0".repeat(zeros) + ":");
            if (at >= 0) {
                int end = Math.min(at + 2 * zeros, text.length());
                return text.substring(0, Math.max(at - 1, 0)) + "::" + text.substring(end);
            }
        }
        return text;
    }

    /**
     * Returns what a limit in code counts an address by: an IPv4 address, or the /64 of an IPv6 address, since one
     * client has all of that. It begins with a character that no header can hold, so it equals no user's name.
     */
    public static String key(InetAddress address) {
        byte[] bytes = address.getAddress();
        if (bytes.length == 4) {
            return "\0" + address.getHostAddress();
        }
        return "\0" + HexFormat.of().formatHex(bytes, 0, 8).replaceAll("(....)(?!$)", "$1:");
    }
}
