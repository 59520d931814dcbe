package io.weir.client;

import io.weir.client.internal.Digest;
import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Decides which requests may share a late report, so that the backlog grows with keys and not with requests. */
final class Joining {
    /** The shares of the backlog up to which a request gets a new report. A flood must not displace quotas or bills. */
    private static final double ROOM_WITHOUT_LIMIT = 0.5,
            ROOM_OF_SHORT_LIMIT = 1,
            ROOM_OF_QUOTA = 1.5,
            ROOM_OF_METERED = 2;

    /** No report has requests of two such periods, in seconds. It divides the days of all time zones. */
    private static final double PERIOD = 15 * 60;

    private static final double DAY = 86400;

    /** A hash of what the requests of a report have in common. */
    final String id;

    /** What a new report sends. */
    Check reported;

    double room = ROOM_WITHOUT_LIMIT;

    /** The seconds for which the hits matter. */
    double lasts;

    boolean mayBeMetered;

    /** The check was admitted at a time with some charges. The caller holds the lock of {@link Local}. */
    Joining(KnownPolicies known, Check check, List<Charge> charges, boolean crowded, double at) {
        reported = check;
        charges.forEach(charge -> add(charge.limit()));
        boolean knowsAll = known.rules.has("tag") && (known.tag != 0 || crowded);
        if (check.limit == null && !knowsAll) {
            lasts = Double.POSITIVE_INFINITY;
            mayBeMetered = true;
        }
        long period = (long) ((System.currentTimeMillis() / 1000.0 - (Time.now() - at)) / PERIOD);
        id = Digest.of(
                period + " " + (check.limit == null && knowsAll ? compare(known, check, crowded) : check.subject("")));
        lasts = lasts == 0 ? PERIOD : lasts; // without a limit, the request counts only in statistics
    }

    private static double roomOf(KnownLimit limit) {
        double unmetered = limit.window >= DAY || limit.prepaid ? ROOM_OF_QUOTA : ROOM_OF_SHORT_LIMIT;
        return limit.metered ? ROOM_OF_METERED : unmetered;
    }

    /** Accounts for a limit that the request may meet. */
    private void add(KnownLimit limit) {
        room = Math.max(room, roomOf(limit));
        lasts = room >= ROOM_OF_QUOTA ? Double.POSITIVE_INFINITY : Math.max(lasts, Math.max(limit.window, 1));
        mayBeMetered |= limit.metered;
    }

    /**
     * Returns all that decides where a node counts a check. If the backlog is crowded and the check may meet a quota
     * or a metered limit, only their groups count, and the report loses the attributes that those do not read.
     */
    private String compare(KnownPolicies known, Check check, boolean crowded) {
        List<KnownPolicy> candidates = new ArrayList<>();
        Set<String> decided = new HashSet<>();
        Set<String> lasting = new HashSet<>();
        for (KnownPolicy policy : known.matching(check)) {
            if (policy.access.isEmpty() && decided.contains(policy.group)) {
                continue;
            } else if (policy.isCertain()) {
                decided.add(policy.group);
            }
            candidates.add(policy);
            policy.limits.forEach(this::add);
            if (policy.limits.stream().anyMatch(limit -> roomOf(limit) >= ROOM_OF_QUOTA)) {
                lasting.add(policy.group);
            }
        }
        boolean narrows = crowded && room >= ROOM_OF_QUOTA;
        candidates.removeIf(policy -> narrows && !lasting.contains(policy.group));
        List<String> parts = new ArrayList<>();
        List<String> compared = new ArrayList<>(known.rules.list("report_by", String.class));
        for (KnownPolicy policy : candidates) {
            parts.add(policy.rankFor(check) + " " + policy.keyId(check));
            compared.addAll(policy.dependsOn);
            policy.limits.forEach(limit -> compared.addAll(limit.weights.keySet()));
        }
        compared.forEach(name -> parts.add(check.attributes.getOrDefault(name, "")));
        if (narrows) {
            Map<String, String> read = new LinkedHashMap<>(check.attributes);
            read.keySet()
                    .removeIf(name -> !compared.contains(name)
                            && !name.startsWith("weir.")
                            && candidates.stream().noneMatch(policy -> policy.reads(name)));
            reported = new Check(read, null, check.hits);
        }
        return Json.quote(parts);
    }
}
