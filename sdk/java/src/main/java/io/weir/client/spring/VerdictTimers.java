package io.weir.client.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.weir.client.Verdict;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;

/** Records each verdict in Micrometer's timer "weir.checks". */
final class VerdictTimers implements BiConsumer<Verdict, Duration> {
    private record Tags(Verdict.Reason reason, String decider) {}

    private final MeterRegistry registry;
    private final Map<Tags, Timer> timers = new ConcurrentHashMap<>();

    VerdictTimers(MeterRegistry registry) {
        this.registry = registry;
    }

    @Override
    public void accept(Verdict verdict, Duration time) {
        String withoutNode = verdict.isLocal() ? "local" : "none";
        timers.computeIfAbsent(new Tags(verdict.reason(), verdict.isAnswered() ? "node" : withoutNode), this::register)
                .record(time);
    }

    private Timer register(Tags tags) {
        return Timer.builder("weir.checks")
                .description("The time for a verdict of weir")
                .tag("outcome", tags.reason.name().toLowerCase(Locale.ROOT))
                .tag("decider", tags.decider)
                .register(registry);
    }
}
