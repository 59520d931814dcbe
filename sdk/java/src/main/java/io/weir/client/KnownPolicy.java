package io.weir.client;

import io.weir.client.internal.Addresses;
import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import java.math.BigInteger;
import java.net.InetAddress;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A policy as a verdict has described it, a record or a list that has decided a request, or a limit in code. */
final class KnownPolicy {
    /** An id of more characters is hashed. */
    private static final int MAX_ID = 256;

    /** Matches the parameters of a path. A segment that has only parameters leaves no doubled slash. */
    private static final Pattern PARAMETERS = Pattern.compile("/;[^/]*+(?=/)|;[^/]*");

    private static final Pattern SEGMENT_STEP = Pattern.compile("segment/(\\d{1,4})");
    private static final Pattern IPV4_STEP = Pattern.compile("ipv4/(\\d{1,3})");
    private static final Pattern IPV6_STEP = Pattern.compile("ipv6/(\\d{1,3})");

    final String id;
    final String name;
    final String group;
    final double rank;
    final double version;
    final List<String> key;
    final List<KnownLimit> limits;

    /** Whether it has conditions that only nodes can evaluate. They read the attributes of dependsOn. */
    final boolean partial;

    final List<String> dependsOn;

    /** It is "allow" or "block" for a record or a list, and otherwise empty. */
    final String access;

    /** Whether it denies or admits every request while no node responds. */
    final boolean failsClosed;

    final boolean failsOpen;

    /** The response of its last denial. */
    Json response = Json.EMPTY;

    double seenAt;

    /** Whether a verdict on a request that matches it has had no policy of its group. */
    boolean optional;

    /** The number of callers that have had it. */
    long callers;

    /** The number of callers that matched it, and had neither a plan nor a policy of its group. */
    long planless;

    private final List<Condition> conditions;

    private final List<Route> routes;
    private final Json steps;
    private final Json described;

    private record Condition(String attribute, Pattern pattern) {}

    /** The routes of a policy that share a method and a rank. An empty method stands for every method. */
    private record Route(String method, Pattern path, double rank) {
        Route(Json described) {
            this(
                    described.text("method"),
                    Pattern.compile(described.text("path"), Pattern.DOTALL),
                    described.number("rank"));
        }
    }

    KnownPolicy(String id, Json described, List<KnownLimit> limits, double version) {
        this.id = id;
        this.limits = limits;
        this.version = version;
        this.described = described;
        name = described.text("name");
        group = described.text("group");
        rank = described.number("rank");
        key = described.list("key", String.class);
        partial = described.flag("partial") && !described.flag("exact");
        dependsOn = described.list("depends_on", String.class);
        access = described.text("access");
        failsClosed = described.text("fail_mode").equals("closed");
        failsOpen = described.text("fail_mode").equals("open");
        steps = described.object("steps");
        conditions = compileAll(described.object("match"));
        routes = described.list("routes", Json.class).stream().map(Route::new).toList();
    }

    /** Returns the conditions with the shortest expression first, since that is usually the fastest to evaluate. */
    private static List<Condition> compileAll(Json expressions) {
        return expressions.names().stream()
                .map(name -> new Condition(name, Pattern.compile(expressions.text(name), Pattern.DOTALL)))
                .sorted(Comparator.comparingInt(
                        condition -> condition.pattern.pattern().length()))
                .toList();
    }

    static KnownPolicy of(InlineLimit limit) {
        String id = "_inline " + limit.name() + " " + limit.key();
        return new KnownPolicy(id, Json.of(Map.of("name", "_inline")), List.of(KnownLimit.of(limit)), 0);
    }

    /**
     * Reports whether a verdict describes the policy as it is known. An equal version does not show that, because a
     * stateless cluster that starts over numbers its versions from 1 again.
     */
    boolean isCurrent(Json newer, List<LimitStatus> statuses, double newerVersion) {
        if (version != newerVersion || limits.size() != statuses.size() || !described.equalsExcept("limits", newer)) {
            return false;
        }
        List<Json> newerLimits = newer.list("limits", Json.class);
        for (int i = 0; i < limits.size(); i++) {
            if (!limits.get(i).isCurrent(newerLimits.get(i), statuses.get(i))) {
                return false;
            }
        }
        return true;
    }

    boolean isPlan() {
        return dependsOn.contains("client.tier");
    }

    /** Reports whether it may be assumed for an unknown caller. An unlimited policy and a rate of 0 may not. */
    boolean mayBeAssumed() {
        return !limits.isEmpty() && limits.stream().allMatch(limit -> limit.limit > 0 || limit.prepaid);
    }

    /** Returns the lowest rate of its limits, in hits a second. That of a balance is 0. */
    double generosity() {
        if (failsClosed) {
            return 0;
        }
        return limits.stream()
                .filter(limit -> !limit.isConcurrency())
                .mapToDouble(limit -> limit.window > 0 ? limit.limit / limit.window : 0)
                .min()
                .orElse(Double.POSITIVE_INFINITY);
    }

    /** Reports whether a check has the key and meets the conditions that the client can evaluate. */
    boolean matches(Check check) {
        if (!check.attributes.keySet().containsAll(key)) {
            return false;
        }
        for (Condition condition : conditions) {
            if (!meets(condition.pattern, condition.attribute, check.attributes.get(condition.attribute))) {
                return false;
            }
        }
        return routes.isEmpty() || routeOf(check) != null;
    }

    /** Returns the policy's rank in its group for a check. */
    double rankFor(Check check) {
        Route route = routeOf(check);
        return route == null ? rank : route.rank;
    }

    /** Reports whether one of the others is a record or a list, or comes first in this policy's group. */
    boolean isOutranked(List<KnownPolicy> others, Check check) {
        for (KnownPolicy other : others) {
            if (!other.access.isEmpty() || (group.equals(other.group) && other.rankFor(check) < rankFor(check))) {
                return true;
            }
        }
        return false;
    }

    /** Returns the first of the described routes that a check matches. */
    private @Nullable Route routeOf(Check check) {
        String method = check.attributes.get("method");
        String path = check.attributes.getOrDefault("path", "");
        for (Route route : routes) {
            boolean hasMethod = route.method.isEmpty()
                    || (method == null ? !limits.isEmpty() : method.equalsIgnoreCase(route.method));
            if (hasMethod && meets(route.path, "path", path)) {
                return route;
            }
        }
        return null;
    }

    /** Returns the id of a check's key, whose attributes it normalises. */
    String keyId(Check check) {
        return idOf(key, attribute -> normalise(valueOf(check, attribute, true), steps.text(attribute)));
    }

    /** Returns the id of the attributes that only nodes can evaluate. */
    String callerId(Check check) {
        return callerId(check, !limits.isEmpty());
    }

    String callerId(Check check, boolean withoutParameters) {
        return idOf(dependsOn, attribute -> valueOf(check, attribute, withoutParameters));
    }

    private String idOf(List<String> attributes, UnaryOperator<String> values) {
        StringBuilder whole =
                new StringBuilder(64).append(id.length()).append(' ').append(id);
        for (String attribute : attributes) {
            String value = values.apply(attribute);
            whole.append(value.length()).append(' ').append(value);
        }
        return whole.length() <= MAX_ID ? whole.toString() : Digest.of(whole.toString());
    }

    private static String valueOf(Check check, String attribute, boolean withoutParameters) {
        String value = check.attributes.getOrDefault(attribute, "");
        return withoutParameters && attribute.equals("path") ? withoutParameters(value) : value;
    }

    private static String withoutParameters(String path) {
        return path.startsWith("/") && path.contains(";")
                ? PARAMETERS.matcher(path).replaceAll("")
                : path;
    }

    /**
     * Reports whether a value meets its condition. As on a node, a path may do so as sent or without its parameters.
     * For an unlimited policy it must do both, unless the condition names the semicolon. A method may also meet it in
     * upper case, and a host in lower case.
     */
    private boolean meets(Pattern condition, String attribute, @Nullable String value) {
        if (value == null) {
            return false;
        }
        boolean asSent = condition.matcher(value).matches();
        if (attribute.equals("method") || attribute.equals("host")) {
            String usual = attribute.equals("method") ? value.toUpperCase(Locale.ROOT) : value.toLowerCase(Locale.ROOT);
            return asSent || condition.matcher(usual).matches();
        }
        if (!attribute.equals("path") || !value.contains(";")) {
            return asSent;
        }
        boolean stripped = condition.matcher(withoutParameters(value)).matches();
        if (!limits.isEmpty()) {
            return asSent || stripped;
        }
        boolean namesSemicolon = !condition.matcher(value.replace(';', '\0')).matches();
        return asSent && (stripped || namesSemicolon);
    }

    /** Returns the segments of a path that steps such as "segment/2" name. */
    private static String segmentsOf(String path, String steps) {
        String[] segments = path.split("/", -1);
        StringBuilder named = new StringBuilder();
        for (Matcher step = SEGMENT_STEP.matcher(steps); step.find(); ) {
            int position = Integer.parseInt(step.group(1));
            named.append('/').append(position < segments.length ? segments[position] : "");
        }
        return named.toString();
    }

    /** Applies the steps that all clients can follow: segments, "lower", letter by letter, and the networks. */
    private static String normalise(String whole, String steps) {
        String value = steps.contains("segment/") ? segmentsOf(whole, steps) : whole;
        if (steps.contains("lower")) {
            int[] letters = value.codePoints().map(Character::toLowerCase).toArray();
            return new String(letters, 0, letters.length);
        }
        InetAddress address = steps.contains(value.contains(":") ? "ipv" : "ipv4") ? Addresses.parse(value) : null;
        if (address == null) {
            return value;
        }
        byte[] bytes = address.getAddress();
        Matcher step = (bytes.length == 4 ? IPV4_STEP : IPV6_STEP).matcher(steps);
        if (!step.find()) {
            return bytes.length == 4 ? address.getHostAddress() : value;
        }
        int hostBits = Math.max(8 * bytes.length - Integer.parseInt(step.group(1)), 0);
        return step.group() + " " + new BigInteger(1, bytes).shiftRight(hostBits);
    }
}
