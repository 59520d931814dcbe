package io.weir.client;

import io.weir.client.internal.Addresses;
import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import java.math.BigInteger;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import org.jspecify.annotations.Nullable;

/** A policy of the rules or of a verdict, a record or a list that has decided a request, or a limit in code. */
final class KnownPolicy {
    static final String TIER = "client.tier";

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
    final double preference;
    final boolean shadow;
    final List<String> key;
    final List<KnownLimit> limits = new ArrayList<>();

    /** Whether it has conditions that only nodes can evaluate. They read the attributes of dependsOn. */
    final boolean partial;

    final List<String> dependsOn;

    /** It is "allow" or "block" for a record or a list, and otherwise empty. */
    final String access;

    /** Whether it denies or admits every request while no node responds. */
    final boolean failsClosed;

    final boolean failsOpen;

    /** The response of its denials. */
    Json response;

    double seenAt;

    /** Whether it is a described policy that replaces its rule, because the rules are outdated. */
    boolean isNewer;

    /** The attributes of its conditions but the tier. The shortest expression is first, as it is usually fastest. */
    private final List<String> conditions;

    private final List<Json> routes;
    private final Json match;
    private final Json described;

    /** Has the attributes that stand for the derived ones of a key, if a check lacks those. */
    private final Json sources;

    /** Each expression is compiled at its first use. */
    private final Map<String, Pattern> patterns = new HashMap<>();

    /** A rule names its limits itself. A description has a status for each. */
    KnownPolicy(Json described, Json sources, List<LimitStatus> statuses) {
        this.described = described;
        this.sources = sources;
        id = idOf(described);
        name = described.text("name");
        group = described.text("group");
        rank = described.number("rank");
        preference = described.number("preference");
        shadow = described.flag("shadow");
        key = described.list("key", String.class);
        partial = described.flag("partial") && !described.flag("exact");
        dependsOn = described.list("depends_on", String.class);
        access = described.text("access");
        failsClosed = described.text("fail_mode").equals("closed");
        failsOpen = described.text("fail_mode").equals("open");
        response = described.object("response");
        routes = described.list("routes", Json.class);
        match = described.object("match");
        conditions = match.names().stream()
                .filter(attribute -> !attribute.equals(TIER))
                .sorted(Comparator.comparingInt(
                        attribute -> match.text(attribute).length()))
                .toList();
        for (Json limit : described.list("limits", Json.class)) {
            LimitStatus status = statuses.isEmpty() ? null : statuses.get(limits.size());
            limits.add(
                    status == null
                            ? new KnownLimit(limit, limit.text("name"), Check.Algorithm.named(limit.text("algorithm")))
                            : new KnownLimit(limit, status.name, status.algorithm));
        }
    }

    static KnownPolicy of(InlineLimit limit) {
        KnownPolicy policy = new KnownPolicy(Json.of(Map.of("name", "_inline")), Json.EMPTY, List.of());
        policy.limits.add(KnownLimit.of(limit));
        return policy;
    }

    /** The id leaves out the name of the group, so that an edit of that keeps the counts. */
    static String idOf(Json described) {
        return described.text("group").split("/", 2)[0] + " " + described.text("name") + " " + described.text("access");
    }

    /** Reports whether a verdict describes the policy as it is known. */
    boolean isCurrent(Json newer, List<LimitStatus> statuses) {
        if (limits.size() != statuses.size() || !described.equalsExcept("limits", newer)) {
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

    @Nullable
    KnownLimit limit(String limitName) {
        return limits.stream()
                .filter(limit -> limit.name.equals(limitName))
                .findFirst()
                .orElse(null);
    }

    boolean hasGroupOf(KnownPolicy other) {
        return group.equals(other.group);
    }

    boolean hasTier() {
        return match.has(TIER);
    }

    boolean matchesTier(String tier) {
        return !hasTier() || (!tier.isEmpty() && meets(match.text(TIER), TIER, tier));
    }

    /** Reports whether its schedule or emergency lets it apply now. */
    boolean isOn() {
        double now = System.currentTimeMillis() / 1000.0;
        return now >= described.number("from") && (described.number("until") == 0 || now < described.number("until"));
    }

    /** Reports whether it wins its group for every check that it is the first to match. */
    boolean isCertain() {
        return access.isEmpty()
                && !partial
                && !shadow
                && !hasTier()
                && !described.has("from")
                && !described.has("until");
    }

    /** Reports whether it applies to a caller of whom no verdict has shown that. */
    boolean isAssumedFor(Check check) {
        Json present = described.object("assume_if");
        return described.flag("assume")
                && present.names().stream()
                        .allMatch(other -> present.flag(other) == check.attributes.containsKey(other));
    }

    /** Reports whether a check matches it by an attribute. Without its method, a path would match further routes. */
    boolean reads(String attribute) {
        boolean isOfRoute = attribute.equals("method") || attribute.equals("path");
        return conditions.contains(attribute)
                || key.stream()
                        .anyMatch(part ->
                                part.equals(attribute) || sources.text(part).equals(attribute))
                || (isOfRoute && (!routes.isEmpty() || match.has("path")));
    }

    /** Reports whether a check has the key and meets the conditions, apart from the tier, the time and partial ones. */
    boolean matches(Check check) {
        for (String attribute : conditions) {
            if (!meets(match.text(attribute), attribute, check.attributes.get(attribute))) {
                return false;
            }
        }
        return (routes.isEmpty() || routeOf(check) != null)
                && key.stream().noneMatch(part -> keyValue(part, check).isEmpty());
    }

    /** Returns the policy's rank in its group for a check. */
    double rankFor(Check check) {
        Json route = routeOf(check);
        return route == null ? rank : route.number("rank");
    }

    /** Reports whether a verdict by this policy shows nothing of whether a check meets the conditions of another. */
    boolean decidesInsteadOf(KnownPolicy other, Check check) {
        boolean outranks = !access.isEmpty() || (hasGroupOf(other) && rankFor(check) < other.rankFor(check));
        return id.equals(other.id) || (other.access.isEmpty() ? outranks : access.equals("block"));
    }

    /** Returns the first of the routes that a check matches. An empty method stands for every method. */
    private @Nullable Json routeOf(Check check) {
        String method = check.attributes.get("method");
        String path = check.attributes.getOrDefault("path", "");
        for (Json route : routes) {
            boolean hasMethod = route.text("method").isEmpty()
                    || (method == null ? !limits.isEmpty() : method.equalsIgnoreCase(route.text("method")));
            if (hasMethod && meets(route.text("path"), "path", path)) {
                return route;
            }
        }
        return null;
    }

    /** Returns the id of a check's key, whose attributes it normalises. */
    String keyId(Check check) {
        String own = check.limit == null ? id : id + " " + check.limit.name() + " " + check.limit.key();
        return idOf(own, key, attribute -> keyValue(attribute, check));
    }

    /** Returns the id of some attributes of a check. */
    static String callerId(List<String> attributes, Check check, boolean withoutParameters) {
        return idOf(attributes.toString(), attributes, attribute -> valueOf(check, attribute, withoutParameters));
    }

    /** Returns an attribute of the key, normalised. It is empty if the check lacks it, or if no template matches. */
    private String keyValue(String attribute, Check check) {
        String sent =
                valueOf(check, check.attributes.containsKey(attribute) ? attribute : sources.text(attribute), true);
        String value =
                sent.isEmpty() ? "" : normalise(sent, described.object("steps").text(attribute));
        String templates = described.object("templates").text(attribute);
        if (templates.isEmpty() || value.isEmpty()) {
            return value;
        }
        Matcher groups = pattern(templates).matcher(value);
        int count = groups.matches() ? groups.groupCount() : 0;
        for (int number = 1; number <= count; number++) {
            if (groups.start(number) >= 0) {
                return Integer.toString(number);
            }
        }
        return "";
    }

    /** An invalid expression matches nothing. */
    private Pattern pattern(String expression) {
        try {
            return patterns.computeIfAbsent(expression, _ -> Pattern.compile(expression, Pattern.DOTALL));
        } catch (PatternSyntaxException e) {
            ErrorLog.LOGGER.log(System.Logger.Level.WARNING, "weir: policy " + name + " has a malformed condition", e);
            return patterns.computeIfAbsent(expression, _ -> Pattern.compile("(?!)"));
        }
    }

    private static String idOf(String prefix, List<String> attributes, UnaryOperator<String> values) {
        StringBuilder whole =
                new StringBuilder(64).append(prefix.length()).append(' ').append(prefix);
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
    private boolean meets(String expression, String attribute, @Nullable String value) {
        if (value == null) {
            return false;
        }
        Pattern condition = pattern(expression);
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
