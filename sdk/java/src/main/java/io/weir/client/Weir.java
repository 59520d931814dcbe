package io.weir.client;

import static java.util.Objects.requireNonNull;

import io.weir.client.Decider.Action;
import io.weir.client.internal.Json;
import java.nio.file.Path;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/**
 * A client of a cluster of weir. Make one for the whole program, and close it at the end.
 *
 * <pre>{@code
 * Weir weir = Weir.builder("http://127.0.0.1:7072").domain("site").build();
 * if (weir.limit(user, "10/m").allowed()) {
 *     serve();
 * }
 * }</pre>
 *
 * <p>Concurrent checks share a call, and fail over between the nodes. If none answers, {@link NoAnswer} decides. A
 * malformed request throws a {@link WeirException}, and so does a key that nodes refuse before a client in the mode
 * {@code LOCAL} has rules or a verdict. A method that does not declare {@link InterruptedException} ends within the
 * timeout, unless it says otherwise, and keeps an interrupt set.
 */
public final class Weir implements AutoCloseable {
    /** What happens to a check if no node answers, or if the nodes refuse the key. */
    public enum NoAnswer {
        /** It is allowed. */
        OPEN,
        /** It is denied. */
        CLOSED,
        /** The client goes on limiting by its rules and its last counts, and reports later what it has admitted. */
        LOCAL
    }

    private final String domain;
    private final Background background;
    private final Cluster cluster;
    private final Returns returns;
    private final @Nullable Local local;
    private final Decider decider;
    private final Permits permits;
    private final Waiter waiter;
    private final Set<Reservation> unsettled = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean closed = new AtomicBoolean();

    private Weir(Builder builder, List<Node> nodes) {
        domain = builder.domain;
        background = new Background(builder.onError);
        cluster = new Cluster(
                nodes, Time.seconds(builder.timeout), builder.key == null ? () -> "" : builder.key, background);
        returns = new Returns(cluster);
        boolean startsClosed = builder.beforeFirstVerdict == NoAnswer.CLOSED;
        RulesFile file = new RulesFile(builder.rulesFile, domain, builder.nodes, background::warn);
        local = builder.noAnswer == NoAnswer.LOCAL ? new Local(domain, cluster, returns, startsClosed, file) : null;
        decider = new Decider(domain, cluster, returns, builder.noAnswer == NoAnswer.OPEN, local, builder.onVerdict);
        permits = new Permits(cluster, returns, local);
        waiter = new Waiter(domain, cluster, decider, permits, returns);
        cluster.sweep();
        background.keepSending();
    }

    /** Begins a client of the nodes at the URLs of their HTTP ports. A string may have several, with commas between. */
    public static Builder builder(String... nodes) {
        return new Builder(String.join(",", nodes));
    }

    /** Returns a client that needs no node, allows everything and reports nothing, as for tests. */
    public static Weir unlimited() {
        return new Weir(builder().domain("unlimited").noAnswer(NoAnswer.OPEN).onError(error -> {}), List.of());
    }

    /** Counts a request with these attributes, if its policies have room. */
    public Verdict check(Map<String, ? extends @Nullable Object> attributes) {
        return check(Check.of(attributes));
    }

    /** Counts a request if there is room. For leaky buckets and concurrency limits, use {@link #permit(Check)}. */
    public Verdict check(Check check) {
        requireOpen();
        return decider.decide(List.of(check), Action.TAKE, false).get(0).verdictOrThrow();
    }

    /** Counts a request of a key against a rate such as "10/m", without a policy. */
    public Verdict limit(String key, String rate) {
        return check(Check.limit(key, rate));
    }

    /** Says whether there is room, and counts nothing. */
    public Verdict peek(Check check) {
        requireOpen();
        return decider.decide(List.of(check), Action.PEEK, false).get(0).verdictOrThrow();
    }

    /**
     * Decides up to 10,000 checks of 1 MiB in all in one call, each for itself. A malformed one is denied as {@link
     * Verdict.Reason#MALFORMED}. It throws only if all are.
     */
    public List<Verdict> batch(List<Check> checks) {
        return batch(checks, false);
    }

    /** Decides up to 64 checks, of which all count or none. Each verdict says whether its own check has found room. */
    public List<Verdict> batchTogether(List<Check> checks) {
        return batch(checks, true);
    }

    /** Waits for the turn of a request with these attributes, as {@link #await(Check, Duration)} does. */
    public Verdict await(Map<String, ? extends @Nullable Object> attributes, Duration timeout)
            throws InterruptedException {
        return await(Check.of(attributes), timeout);
    }

    /**
     * Returns when it is the request's turn, and has counted it then. It never passes without a node's verdict. For
     * concurrency limits, use {@link #permit(Check, Duration)}.
     *
     * @throws DeniedException at once, if the hits never fit or the turn is beyond the timeout
     * @throws WeirException if no node answers. After a first verdict, it retries for up to 15 s before that.
     * @throws InterruptedException if the thread is interrupted. The turn is given back.
     */
    public Verdict await(Check check, Duration timeout) throws InterruptedException {
        Verdict verdict = permit(check, timeout).verdict();
        permits.stopRenewing(verdict);
        return verdict;
    }

    /**
     * Holds back a key of a policy in all processes, as after a status 429 of someone else's API. It retries for 15 s.
     *
     * @return how long the key is paused from now on. An earlier pause that ends later stays.
     */
    public Duration pause(Map<String, ? extends @Nullable Object> attributes, String policy, Duration time) {
        requireOpen();
        Call call = Waiter.pauseCall(Check.of(attributes).subject(domain), policy, Time.seconds(time));
        return Time.duration(cluster.persist(call).number("paused"));
    }

    /**
     * Counts a request, holds its places in concurrency limits, and sleeps for its turn at a leaky bucket.
     *
     * @throws DeniedException if there is no room
     */
    public Permit permit(Check check) throws InterruptedException {
        return permit(List.of(check));
    }

    /** Does the same for up to 64 checks, of which all count or none. */
    public Permit permit(List<Check> checks) throws InterruptedException {
        return acquire(checks, Action.TAKE);
    }

    /** Waits for a permit, as {@link #await(Check, Duration)} does for a turn. */
    public Permit permit(Check check, Duration timeout) throws InterruptedException {
        return waiter.await(check, Action.TAKE, deadlineAfter(timeout));
    }

    /**
     * Takes a check's hits as an estimate of a cost that is known later. It is also a {@link #permit(Check)}.
     *
     * @throws DeniedException if there is no room
     */
    public Reservation reserve(Check check) throws InterruptedException {
        return reserve(List.of(check));
    }

    /** Does the same for up to 64 checks, of which all count or none. A cost applies to each of them. */
    public Reservation reserve(List<Check> checks) throws InterruptedException {
        return reservation(checks, acquire(checks, Action.RESERVE));
    }

    /** Waits for a reservation, as {@link #await(Check, Duration)} does for a turn. */
    public Reservation reserve(Check check, Duration timeout) throws InterruptedException {
        return reservation(List.of(check), waiter.await(check, Action.RESERVE, deadlineAfter(timeout)));
    }

    /** Gives back the places in concurrency limits that a check or a batch has taken. Otherwise they expire. */
    public void release(Verdict verdict) {
        permits.release(verdict, true);
    }

    /** Counts hits that have happened, even beyond the limit. It is not retried, and throws if no node answers. */
    public Verdict report(Check check) {
        return adjust("report", check, "");
    }

    /** Counts hits that have happened, and retries for 15 s. Only the first call with a key has an effect. */
    public Verdict report(Check check, String idempotencyKey) {
        return adjust("report", check, idempotencyKey);
    }

    /** Gives hits back. It is not retried, and throws if no node answers. */
    public Verdict refund(Check check) {
        return adjust("refund", check, "");
    }

    /** Gives hits back, and retries for 15 s. Only the first call with a key has an effect. */
    public Verdict refund(Check check, String idempotencyKey) {
        return adjust("refund", check, idempotencyKey);
    }

    /** Gives back hits that happened up to seven days ago, to the plan and the window of that time. */
    public Verdict refund(Check check, String idempotencyKey, Duration age) {
        return adjust("refund", check, idempotencyKey, age);
    }

    /** Clears what a key has used of a limit in code, as after a correct login. It throws if no node answers. */
    public void reset(Check limit) {
        limit.limitFor("a reset");
        if (local != null) {
            local.forget(limit);
        }
        refund(limit.hits(Check.MAX_HITS));
    }

    /** Sends a warning to {@link Builder#onError}. It is for middleware, whose problems then appear in the same place. */
    public void warn(String message) {
        background.warn(message);
    }

    /**
     * Settles the costs that were set, releases all permits, sends the late reports, and ends all threads and
     * connections. While no node answers, pending settlements can make that take 30 s. Later checks throw {@link
     * IllegalStateException}.
     */
    @Override
    public void close() {
        boolean wasClosed = closed.getAndSet(true);
        if (wasClosed) {
            return;
        }
        unsettled.forEach(reservation -> reservation.close(false));
        permits.close();
        background.awaitJobs(cluster.timeout);
        if (local != null) {
            local.close();
        }
        cluster.close();
        background.close();
    }

    private void requireOpen() {
        if (closed.get()) {
            throw new IllegalStateException("the client of weir is closed");
        }
    }

    private double deadlineAfter(Duration timeout) {
        requireOpen();
        if (timeout.isNegative()) {
            throw new IllegalArgumentException("the time to wait is negative: " + timeout);
        }
        return Time.now() + Time.seconds(timeout);
    }

    private Permit acquire(List<Check> checks, Action action) throws InterruptedException {
        requireOpen();
        if (checks.isEmpty()) {
            throw new IllegalArgumentException("give at least one check");
        }
        return waiter.acquire(checks, action);
    }

    private Reservation reservation(List<Check> checks, Permit permit) {
        List<Account> accounts = new ArrayList<>();
        for (int i = 0; i < checks.size(); i++) {
            accounts.add(new Account(cluster, domain, checks.get(i), permit.verdicts.get(i)));
        }
        return new Reservation(permit, accounts, unsettled);
    }

    private List<Verdict> batch(List<Check> checks, boolean together) {
        requireOpen();
        List<Outcome> outcomes = checks.isEmpty() ? List.of() : decider.decide(checks, Action.TAKE, together);
        if (!outcomes.isEmpty() && outcomes.stream().allMatch(outcome -> outcome.error() != null)) {
            throw requireNonNull(outcomes.get(0).error());
        }
        return outcomes.stream().map(this::verdictInBatch).toList();
    }

    /** Throwing the error of one check would lose the verdicts and permits of the others. */
    private Verdict verdictInBatch(Outcome outcome) {
        WeirException error = outcome.error();
        if (error == null) {
            return outcome.verdictOrThrow();
        }
        background.report(error);
        return new Verdict(Json.of(Map.of("reason", "malformed", "retry_after", -1.0)));
    }

    private Verdict adjust(String kind, Check check, String idempotencyKey) {
        return adjust(kind, check, idempotencyKey, Duration.ZERO);
    }

    private Verdict adjust(String kind, Check check, String idempotencyKey, Duration age) {
        requireOpen();
        String key = idempotencyKey.isEmpty() ? "" : "\"idempotency_key\":" + Json.quote(idempotencyKey) + ",";
        String late = age.isZero() ? "" : "\"age\":" + Json.decimal(age.toMillis() / 1000.0) + ",";
        String body = "{\"" + kind + "\":true," + key + late + check.fields(domain) + "}";
        Call call = new Call("POST /v1/check", "allowed", body, !key.isEmpty());
        return new Verdict(key.isEmpty() ? cluster.call(call) : cluster.persist(call));
    }

    /** The options of a client. Only the domain is required. */
    public static final class Builder {
        private final String nodes;
        private String domain = "";
        private Duration timeout = Duration.ofSeconds(1);
        private NoAnswer noAnswer = NoAnswer.LOCAL;
        private NoAnswer beforeFirstVerdict = NoAnswer.OPEN;
        private @Nullable String rulesFile;
        private @Nullable Supplier<String> key;
        private boolean plaintextKey;
        private @Nullable Supplier<SSLContext> tls;
        private Consumer<WeirException> onError = new ErrorLog();
        private @Nullable BiConsumer<Verdict, Duration> onVerdict;

        private Builder(String nodes) {
            this.nodes = nodes;
        }

        /** Sets the domain of the policies and the counts. */
        public Builder domain(String domain) {
            this.domain = domain;
            return this;
        }

        /** Sets the time for a verdict over all nodes. The default is one second. */
        public Builder timeout(Duration timeout) {
            this.timeout = timeout;
            return this;
        }

        /** Sets what happens if no node answers. The default is {@code LOCAL}. */
        public Builder noAnswer(NoAnswer mode) {
            this.noAnswer = mode;
            return this;
        }

        /** With {@code LOCAL}, sets whether requests pass ({@code OPEN}, the default) without rules or a verdict. */
        public Builder beforeFirstVerdict(NoAnswer mode) {
            this.beforeFirstVerdict = mode;
            return this;
        }

        /**
         * With {@code LOCAL}, names the file that keeps the rules for a start during an outage. "{domain}" in the path
         * stands for the domain, and "" turns the file off. The default is in the user's cache directory, except in
         * tests.
         */
        public Builder rulesFile(String path) {
            this.rulesFile = path;
            return this;
        }

        /** Sets an API key or a token with the role "limiter". It is sent only over TLS or to loopback. */
        public Builder key(String key) {
            String checked = Cluster.checkedKey(key);
            return key(() -> checked);
        }

        /** Sets a function for the key. It runs before each call and outside the timeout, so it must cache a token. */
        public Builder key(Supplier<String> key) {
            this.key = key;
            return this;
        }

        /** Sets a file with the key, which is read again once a second. */
        public Builder keyFile(Path file) {
            return key(new KeyFile(file));
        }

        /** Lets the key be sent without TLS, as inside a service mesh. */
        public Builder plaintextKey(boolean allowed) {
            this.plaintextKey = allowed;
            return this;
        }

        /** Sets the CAs and the client's certificate for nodes with "https://". The default is that of the JVM. */
        public Builder tls(SSLContext tls) {
            this.tls = tls == null ? null : () -> tls;
            return this;
        }

        /** Does the same for CAs and certificates that change. The function runs for each new connection. */
        public Builder tlsSource(Supplier<SSLContext> tls) {
            this.tls = tls;
            return this;
        }

        /** Sets who gets the errors that are not thrown. By default, "io.weir.client" logs each once a minute. */
        public Builder onError(Consumer<WeirException> receiver) {
            this.onError = receiver;
            return this;
        }

        /** Adds a listener for each verdict but those of peeks, with the time that it took. It must not block. */
        public Builder onVerdict(BiConsumer<Verdict, Duration> listener) {
            this.onVerdict = onVerdict == null ? listener : onVerdict.andThen(listener);
            return this;
        }

        /**
         * Makes the client. It connects at its first call.
         *
         * @throws IllegalArgumentException if an option is missing or wrong
         */
        public Weir build() {
            Check.checkedName("domain", domain);
            if (timeout.compareTo(Duration.ofMillis(1)) < 0 || timeout.compareTo(Duration.ofDays(1)) > 0) {
                throw new IllegalArgumentException("the timeout is " + timeout + ": give from a millisecond to a day");
            }
            boolean startsClosed = beforeFirstVerdict == NoAnswer.CLOSED && noAnswer == NoAnswer.LOCAL;
            if (beforeFirstVerdict != NoAnswer.OPEN && !startsClosed) {
                throw new IllegalArgumentException(
                        "give beforeFirstVerdict as OPEN or CLOSED, and only with noAnswer LOCAL");
            }
            return new Weir(
                    this, Stream.of(nodes.split(",", -1)).map(this::node).toList());
        }

        private Node node(String url) {
            Node node = new Node(url.strip(), tls == null ? Builder::defaultTls : tls, null);
            if (tls == null && node.url.startsWith("https://")) {
                var _ = defaultTls(); // loading it would take the time of the first call
            }
            if (tls != null && !node.url.startsWith("https://")) {
                throw new IllegalArgumentException(
                        "TLS is set up, but " + node.url + " would not use it: write https://");
            } else if (key != null && !plaintextKey && !node.isConfidential()) {
                throw new IllegalArgumentException(
                        "a key is not sent to " + node.url + " without TLS: use https://, or set plaintextKey");
            }
            return node;
        }

        private static SSLContext defaultTls() {
            try {
                return SSLContext.getDefault();
            } catch (NoSuchAlgorithmException e) {
                throw new IllegalStateException("the JVM's default for TLS cannot be loaded", e);
            }
        }
    }
}
