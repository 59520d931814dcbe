package io.weir.client;

import io.weir.client.internal.Json;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Keeps the rules current. One worker runs it from the first verdict of a node with rules until close. */
final class RulesFetcher {
    /** The least and the most seconds between two calls. */
    private static final long LEAST_PAUSE = 1;

    private static final long LONGEST_PAUSE = 10;
    private static final double LEAST_TIMEOUT = 5;

    private final String domain;
    private final Cluster cluster;
    private final RulesFile file;
    private final Consumer<Json> receiver;

    /** Has a permit if a verdict has shown that the rules are outdated. */
    private final Semaphore outdated = new Semaphore(0);

    private volatile boolean nodeHasRules;
    private boolean started;

    RulesFetcher(String domain, Cluster cluster, RulesFile file, Consumer<Json> receiver) {
        this.domain = domain;
        this.cluster = cluster;
        this.file = file;
        this.receiver = receiver;
    }

    /** Takes in a verdict on a check of policies. The caller holds the lock of {@link Local}. */
    void observe(Verdict verdict) {
        nodeHasRules = !verdict.isFromNodeWithoutRules();
        long tag = (long) verdict.json.object("description").number("rules");
        boolean differs = cluster.rulesTag == 0 || (tag != 0 && tag != cluster.rulesTag);
        if (nodeHasRules && !started) {
            started = true;
            var _ = cluster.background.after(0, this::poll);
        } else if (nodeHasRules && differs && outdated.availablePermits() == 0) {
            outdated.release();
        }
    }

    private void poll() {
        try {
            while (true) {
                if (nodeHasRules) {
                    fetch();
                }
                Time.sleep(LEAST_PAUSE);
                var _ = outdated.tryAcquire(LONGEST_PAUSE - LEAST_PAUSE, TimeUnit.SECONDS);
            }
        } catch (InterruptedException e) {
            // The client is closed.
        }
    }

    private void fetch() {
        Call call = Call.optional("GET /v1/rules?domain=" + domain + "&tag=" + cluster.rulesTag, "tag", "");
        try {
            Json rules = cluster.call(call, Time.now() + Math.max(cluster.timeout, LEAST_TIMEOUT));
            if (rules.flag("unchanged")) {
                file.touch();
            } else if (rules.has("tag")) {
                receiver.accept(rules);
                cluster.rulesTag = (long) rules.number("tag");
                outdated.drainPermits();
                file.save(call.answerText);
            }
        } catch (WeirException e) {
            // The checks have the same error, and report it.
        }
    }
}
