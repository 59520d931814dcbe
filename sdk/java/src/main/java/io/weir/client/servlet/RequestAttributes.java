package io.weir.client.servlet;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.weir.client.Weir;
import io.weir.client.internal.Addresses;
import io.weir.client.internal.Principals;
import jakarta.servlet.http.HttpServletRequest;
import java.net.InetAddress;
import java.net.URLDecoder;
import java.security.Principal;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads the path, the host and the address of a request as policies see them. */
final class RequestAttributes {
    /**
     * Matches a path that routers read in different ways: one with a dot segment, a backslash, a "#", a bad escape, or
     * not one slash in front, and one with parameters that have an escaped slash or stand alone in a segment.
     */
    private static final Pattern AMBIGUOUS = Pattern.compile(
            "(/|%2f)(\\.|%2e){1,2}([/;]|%2f|%3b|$)|[\\\\#]|%(?![\\da-f]{2})|^//|^(?!/|\\*$)|;[^/;]*%2f|/;[^/]*/",
            Pattern.CASE_INSENSITIVE);

    private static final Pattern PARAMETERS = Pattern.compile(";[^/]*");
    private static final Pattern SLASHES = Pattern.compile("/{2,}");

    /** The bytes that the value of an attribute may have. */
    private static final int MAX_RAW_PATH = 2048;

    /** Nodes read this character as a slash within its segment. */
    private static final String KEPT_SLASH = "\ue000";

    private RequestAttributes() {}

    static boolean hasAmbiguousPath(HttpServletRequest request) {
        String uri = request.getRequestURI();
        return !isPlain(uri) && AMBIGUOUS.matcher(uri).find();
    }

    /** Reports whether a path lacks all that {@link #AMBIGUOUS} needs for a match. That search is slow. */
    private static boolean isPlain(String uri) {
        for (int i = 0; i < uri.length(); i++) {
            char c = uri.charAt(i);
            if (c == '%' || c == ';' || c == '#' || c == '\\') {
                return false;
            }
        }
        return uri.startsWith("/") && !uri.startsWith("//") && !uri.contains("/.");
    }

    /** Returns the decoded path by which the application routes: below the context path, and without parameters. */
    static String path(HttpServletRequest request) {
        return decode(belowContext(request));
    }

    /**
     * Returns {@link #path} with its escapes if one is "%2F", and otherwise "". Nodes then also count "a%2Fb" as one
     * segment. A hash would hide the escapes of a long path, so that is decoded first, with U+E000 for "%2F" and "%25"
     * for "%".
     */
    static String rawPath(HttpServletRequest request) {
        String uri = request.getRequestURI();
        if (!uri.contains("%2F") && !uri.contains("%2f")) {
            return "";
        }
        String raw =
                withoutDoubledSlashes(PARAMETERS.matcher(belowContext(request)).replaceAll(""));
        if (raw.getBytes(UTF_8).length > MAX_RAW_PATH) {
            return decode(raw.replace("%2F", KEPT_SLASH).replace("%2f", KEPT_SLASH))
                    .replace("%", "%25");
        }
        return raw;
    }

    private static String belowContext(HttpServletRequest request) {
        String path = request.getRequestURI();
        // The request may spell the context path in another way, so its segments are counted.
        for (String segment : request.getContextPath().split("/", -1)) {
            if (!segment.isEmpty()) {
                int next = withoutDoubledSlashes(path).indexOf('/', 1);
                path = next < 0 ? "/" : withoutDoubledSlashes(path).substring(next);
            }
        }
        return path;
    }

    /** Decodes a path that is not ambiguous. It drops parameters such as ";v=1". */
    static String decode(String sent) {
        String path = sent.indexOf(';') < 0 ? sent : PARAMETERS.matcher(sent).replaceAll("");
        if (path.indexOf('%') < 0) {
            return withoutDoubledSlashes(path);
        }
        return withoutDoubledSlashes(URLDecoder.decode(path.replace("+", "%2b"), UTF_8));
    }

    static String host(HttpServletRequest request) {
        String host = request.getServerName().toLowerCase(Locale.ROOT);
        if (host.startsWith("[") && host.endsWith("]")) {
            return host.substring(1, host.length() - 1);
        }
        return host.endsWith(".") ? host.substring(0, host.length() - 1) : host;
    }

    /** Returns the client's address, and warns if that of all clients is the same. */
    static InetAddress address(HttpServletRequest request, Weir weir) {
        InetAddress address = Addresses.parseRemote(Objects.requireNonNullElse(request.getRemoteAddr(), ""));
        if (address == null) {
            weir.warn("the client's address is not known, as on a unix socket, so all such clients share one limit");
            return InetAddress.getLoopbackAddress();
        }
        String forwarded = request.getHeader("X-Forwarded-For");
        if (forwarded != null && isPrivate(address) && !forwarded.contains(Addresses.format(address))) {
            weir.warn("X-Forwarded-For is ignored, so all clients of the proxy share one limit: "
                    + "set server.forward-headers-strategy=native, or let the container trust the proxy");
        }
        return address;
    }

    /** Returns the principal's name, unless that is only the result of an object's toString. */
    static @Nullable String user(HttpServletRequest request, Weir weir) {
        Principal principal = request.getUserPrincipal();
        if (principal == null) {
            return null;
        }
        String nameless = Principals.namelessType(principal);
        if (nameless != null) {
            weir.warn("the principal " + nameless + " has no name, so rates count by "
                    + "address and policies see no user: let it implement java.security.Principal");
            return null;
        }
        return principal.getName();
    }

    /** Reports whether a value describes a principal without a name, as that of getRemoteUser may. It then warns. */
    static boolean describesPrincipal(Object value, HttpServletRequest request, Weir weir) {
        Principal principal = request.getUserPrincipal();
        return principal != null && value.equals(principal.getName()) && user(request, weir) == null;
    }

    /** Returns the first value of a header. Containers read its bytes as Latin-1, and weir reads them as UTF-8. */
    static @Nullable String header(HttpServletRequest request, String name) {
        String value = request.getHeader(name);
        if (value == null) {
            return null;
        }
        int bits = 0;
        for (int i = 0; i < value.length(); i++) {
            bits |= value.charAt(i);
        }
        if (bits < 0x80 || bits > 0xff) {
            return value; // it is ASCII, or the container has decoded it
        }
        String decoded = new String(value.getBytes(ISO_8859_1), UTF_8);
        return decoded.indexOf(0xfffd) < 0 ? decoded : value;
    }

    /** Reports whether a header's name is that of a credential, by the rule of weir proxy. */
    static boolean holdsCredential(String header) {
        String name = header.toLowerCase(Locale.ROOT);
        return name.endsWith("key")
                || name.endsWith("auth")
                || name.replaceAll("[-_.:]", "")
                        .matches(".*(apikey|token|session|password|authorization|cookie|secret).*");
    }

    /** A browser sends a preflight without cookies and without a body. */
    static boolean isPreflight(HttpServletRequest request) {
        return request.getMethod().equals("OPTIONS")
                && request.getHeader("Origin") != null
                && request.getHeader("Access-Control-Request-Method") != null
                && request.getHeader("Cookie") == null
                && request.getContentLengthLong() <= 0
                && request.getHeader("Transfer-Encoding") == null;
    }

    private static boolean isPrivate(InetAddress address) {
        boolean isUniqueLocal = address.getAddress().length == 16 && (address.getAddress()[0] & 0xfe) == 0xfc;
        return address.isLoopbackAddress()
                || address.isSiteLocalAddress()
                || address.isLinkLocalAddress()
                || isUniqueLocal;
    }

    private static String withoutDoubledSlashes(String path) {
        return path.contains("//") ? SLASHES.matcher(path).replaceAll("/") : path;
    }
}
