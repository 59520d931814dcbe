package io.weir.client;

import io.weir.client.internal.Json;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The late reports of what the client has admitted without a node. docs/sdks.md has the bounds. */
final class Backlog {
    private static final double MAX_REPORTS = 100_000;

    /** The characters of all reports. */
    private static final double MAX_SIZE = 32 << 20;

    /** The share of those bounds from which on requests are joined more widely. */
    private static final double CROWDED = 0.5;

    private static final int MAX_BATCH = 500;

    /** The characters of a batch, each of up to three bytes. */
    private static final int MAX_BATCH_SIZE = 200 << 10;

    private static final double LEAST_TIMEOUT = 2;
    private static final double RETRY_DELAY = 1;

    /** Nodes refuse an older report. */
    private static final double MAX_AGE = 7 * 86400;

    /** A report with this cost takes no further requests. */
    private static final double MAX_COST = Check.MAX_HITS / 2.0;

    /** Requests that a node counts alike, or the refund of one that was reported. */
    static final class Report {
        private final String subject;
        private final double at;

        /** When all limits that it may meet have forgotten it. */
        private final double expires;

        private String joinId = "";

        /** The id of its only request, if a node may have counted that. */
        private final String checkId;

        private final boolean isRefund;
        private final String key = Request.newId() + Request.newId();
        private long requests;
        private long hits;
        private double cost;

        /** Whether a node may have counted it, so that it must not change any more. */
        private boolean sent;

        private Report(String subject, double at, double expires, String checkId, boolean isRefund) {
            this.expires = expires;
            this.subject = subject;
            this.at = at;
            this.checkId = checkId;
            this.isRefund = isRefund;
        }

        private Request request() {
            double age = Math.clamp(Time.now() - at, 0.001, MAX_AGE);
            String kind = isRefund ? "\"refund\":true" : "\"age\":" + Json.decimal(age);
            String amounts = ",\"requests\":" + requests + ",\"hits\":" + Math.min(hits, Check.MAX_HITS);
            return new Request(kind + amounts + ",\"idempotency_key\":\"" + key + "\"," + subject, checkId, false);
        }
    }

    private record Span(double first, double last) {}

    private final String domain;
    private final Cluster cluster;
    private final Returns returns;
    private final KnownPolicies policies;

    /** Makes a last attempt if the program ends without closing the client. */
    private final Thread exitHook = new Thread(() -> flush("exited"), "weir-client-exit");

    /** Guards the fields below. The callers of add and withdraw hold it. */
    private final Object lock;

    /** It has each report until a node has confirmed it, the oldest first. */
    private final Set<Report> reports = new LinkedHashSet<>();

    private final Map<String, Report> latestByJoinId = new HashMap<>();
    private long size;
    private long dropped;

    /** The times of dropped requests that may be metered, until a node has marked their rows. */
    private @Nullable Span unbilled;

    private boolean scheduled;
    private boolean closed;

    Backlog(String domain, Cluster cluster, Returns returns, KnownPolicies policies, Object lock) {
        this.policies = policies;
        this.domain = domain;
        this.cluster = cluster;
        this.returns = returns;
        this.lock = lock;
        Runtime.getRuntime().addShutdownHook(exitHook);
    }

    /** Returns the report that has the request, or null if there is no room. */
    @Nullable
    Report add(Check check, List<Charge> charges, double at, String checkId) {
        if (closed) {
            cluster.background.warn("a request that was admitted without a node is not reported: the client is closed");
            return null;
        }
        double cost = (double) Math.max(check.hits, 1);
        for (Charge charge : charges) {
            cost = Math.max(cost, charge.limit().cost(check));
        }
        double filled = filled();
        Joining joining = new Joining(policies, check, charges, filled >= CROWDED, at);
        Report report = latestByJoinId.get(joining.id);
        boolean inTime = report != null && (Math.abs(at - report.at) < 1 || (filled >= CROWDED && at < report.expires));
        if (!checkId.isEmpty() && filled < Math.min(joining.room, 1)) {
            report = push(new Report(check.subject(domain), at, at + joining.lasts, checkId, false));
        } else if (report == null || report.sent || !inTime || report.cost + cost > MAX_COST) {
            if (filled >= joining.room) {
                dropped++;
                Span earlier = unbilled == null ? new Span(at, at) : unbilled;
                unbilled = joining.mayBeMetered
                        ? new Span(Math.min(earlier.first, at), Math.max(earlier.last, at))
                        : unbilled;
                return null;
            }
            report = push(new Report(joining.reported.subject(domain), at, at + joining.lasts, "", false));
            report.joinId = joining.id;
            latestByJoinId.put(joining.id, report);
        }
        report.requests++;
        report.hits += check.hits;
        report.cost += cost;
        return report;
    }

    /** Takes one request out of its report, or refunds it if that may have been counted. */
    void withdraw(Report report, long hits) {
        if (report.sent) {
            Report refund = push(new Report(report.subject, 0, report.expires, "", true));
            refund.requests = 1;
            refund.hits = hits;
            return;
        }
        report.requests--;
        report.hits -= hits;
        if (report.requests == 0) {
            remove(report);
        }
    }

    void close() {
        synchronized (lock) {
            closed = true;
        }
        flush("closed");
        try {
            Runtime.getRuntime().removeShutdownHook(exitHook);
        } catch (IllegalStateException e) {
            // The JVM is exiting, and the hook runs already. A report that both send counts once.
        }
    }

    /** Returns the used share of the bounds. */
    private double filled() {
        return Math.max(reports.size() / MAX_REPORTS, size / MAX_SIZE);
    }

    private Report push(Report report) {
        reports.add(report);
        size += report.subject.length();
        if (!scheduled) {
            schedule();
        }
        return report;
    }

    private void remove(Report report) {
        boolean wasQueued = reports.remove(report);
        size -= wasQueued ? report.subject.length() : 0;
        latestByJoinId.remove(report.joinId, report);
    }

    private void schedule() {
        scheduled = !reports.isEmpty() || unbilled != null;
        if (scheduled) {
            var _ = cluster.background.after(RETRY_DELAY, () -> {
                sendAll();
                synchronized (lock) {
                    schedule();
                }
            });
        }
    }

    /** Sends what nodes take at once, and logs how many requests are left. */
    private void flush(String ending) {
        sendAll();
        synchronized (lock) {
            long left = reports.stream().mapToLong(report -> report.requests).sum();
            if (left > 0) {
                cluster.background.warn(
                        ending + " before " + left + " requests that were admitted without a node were reported");
            }
        }
    }

    private void sendAll() {
        boolean more = true;
        while (more) {
            more = sendOldest();
        }
    }

    /** Sends one batch. It returns true if there was one, and none of its reports has to be sent again. */
    private boolean sendOldest() {
        reportLoss(); // first, so that nobody reads the rows as complete
        List<Report> batch = new ArrayList<>();
        synchronized (lock) {
            takeOldest(batch);
        }
        if (batch.isEmpty()) {
            return false;
        }
        double deadline = Time.now() + Math.max(cluster.timeout, LEAST_TIMEOUT);
        CheckCall call = new CheckCall(batch.stream().map(Report::request).toList(), true, false);
        List<Outcome> outcomes = call.send(cluster, returns, deadline);
        WeirException failure = call.failure;
        if (failure == null) {
            boolean allDone = true;
            for (int i = 0; i < batch.size(); i++) {
                allDone &= finish(batch.get(i), outcomes.get(i));
            }
            return allDone;
        } else if (failure.lacksAnswer()) {
            return false; // the checks themselves report that
        }
        // One malformed report can make a node refuse the batch, which then has had no effect.
        int place =
                failure instanceof NodeError e && e.placeInBatch() < batch.size() ? Math.max(e.placeInBatch(), 0) : 0;
        return finish(batch.get(place), outcomes.get(place));
    }

    /** Has a node mark the rows that lack requests. */
    private void reportLoss() {
        Span lost;
        synchronized (lock) {
            lost = unbilled;
        }
        if (lost == null) {
            return;
        }
        double now = Time.now();
        String ages =
                "\"first_age\":" + Json.decimal(now - lost.first) + ",\"last_age\":" + Json.decimal(now - lost.last);
        Call call = Call.optional("POST /v1/loss", "", "{\"domain\":\"" + domain + "\"," + ages + "}");
        try {
            cluster.call(call, now + Math.max(cluster.timeout, LEAST_TIMEOUT));
        } catch (WeirException e) {
            if (e.lacksAnswer()) { // any other error would recur
                return;
            }
        }
        synchronized (lock) {
            unbilled = lost.equals(unbilled) ? null : unbilled;
        }
    }

    private void takeOldest(List<Report> batch) {
        if (filled() >= CROWDED) { // the reports that would change no count make room
            double now = Time.now();
            reports.stream().filter(report -> report.expires <= now).toList().forEach(this::remove);
        }
        int length = 0;
        for (Report report : reports) {
            if (batch.size() == MAX_BATCH || length >= MAX_BATCH_SIZE) {
                break;
            }
            report.sent = true;
            length += report.subject.length();
            batch.add(report);
        }
        if (dropped > 0) {
            cluster.background.warn(dropped + " requests will not be reported: too many others wait for a node");
            dropped = 0;
        }
    }

    /** Removes a report, or puts it behind the others and returns false if it may pass later. */
    private boolean finish(Report report, Outcome outcome) {
        WeirException error = outcome.error();
        if (error != null) {
            cluster.background.warn("a late report was refused: " + error.getMessage());
        }
        boolean mayPassLater = error == null
                ? outcome.verdictOrThrow().reason() == Verdict.Reason.UNAVAILABLE
                : error.lacksAnswer() || (error instanceof NodeError e && e.needsUpgrade());
        synchronized (lock) {
            boolean wasQueued = reports.contains(report);
            remove(report);
            if (wasQueued && mayPassLater) {
                push(report);
            }
        }
        return !mayPassLater;
    }
}
