import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.bucket4j.Bucket;
import io.github.bucket4j.BucketConfiguration;
import io.github.bucket4j.distributed.ExpirationAfterWriteStrategy;
import io.github.bucket4j.distributed.proxy.ProxyManager;
import io.github.bucket4j.distributed.proxy.RemoteBucketBuilder;
import io.github.bucket4j.distributed.proxy.optimization.Optimizations;
import io.github.bucket4j.redis.lettuce.Bucket4jLettuce;
import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.sync.RedisCommands;
import io.weir.client.Weir;
import io.weir.client.testing.WeirServer;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.IntPredicate;

/**
 * Measures the processor time of a check, in client and server together. Every check is allowed and counted. The
 * contestants take turns in each round, and the median of the rounds is printed. Its argument is the number of rounds.
 */
public final class Bench {
    private static final int KEYS = 10_000;
    private static final Duration WARM_UP = Duration.ofSeconds(5);
    private static final Duration ROUND = Duration.ofSeconds(1);

    /** Its check gets the number of a key, and returns whether it is allowed. */
    private record Contestant(String name, ProcessHandle server, IntPredicate check) {}

    private record Load(int threads, int keys) {}

    private static final List<Load> LOADS = List.of(new Load(1, KEYS), new Load(64, KEYS), new Load(64, 1));

    public static void main(String[] arguments) throws Exception {
        int port;
        try (ServerSocket free = new ServerSocket(0)) {
            port = free.getLocalPort();
        }
        Process redis = new ProcessBuilder("redis-server", "--bind", "127.0.0.1", "--port", "" + port, "--save", "")
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        try (WeirServer node = WeirServer.start(Path.of("deploy/bench/policies.yaml"));
                Weir weir = Weir.builder(node.url())
                        .domain("bench")
                        .timeout(Duration.ofSeconds(20))
                        .noAnswer(Weir.NoAnswer.CLOSED)
                        .build();
                RedisClient lettuce = RedisClient.create("redis://127.0.0.1:" + port)) {
            compare(
                    Integer.parseInt(arguments[0]),
                    List.of(
                            new Contestant(
                                    "weir",
                                    node.process(),
                                    key -> weir.check(Map.of("key", "k" + key)).allowed()),
                            new Contestant("Bucket4j", redis.toHandle(), bucket4j(lettuce, false)),
                            new Contestant("Bucket4j with batching", redis.toHandle(), bucket4j(lettuce, true)),
                            new Contestant("Lettuce with a script", redis.toHandle(), script(lettuce))));
        } finally {
            redis.destroyForcibly().waitFor();
        }
    }

    /** It keeps a proxy for each key, which the batching needs. */
    private static IntPredicate bucket4j(RedisClient lettuce, boolean batching) {
        ProxyManager<byte[]> proxies = Bucket4jLettuce.casBasedBuilder(lettuce)
                .expirationAfterWrite(
                        ExpirationAfterWriteStrategy.basedOnTimeForRefillingBucketUpToMax(Duration.ofMinutes(1)))
                .build();
        BucketConfiguration limit = BucketConfiguration.builder()
                .addLimit(band -> band.capacity(1_000_000_000).refillGreedy(1_000_000_000, Duration.ofSeconds(1)))
                .build();
        Bucket[] buckets = new Bucket[KEYS];
        Arrays.setAll(buckets, key -> {
            RemoteBucketBuilder<byte[]> builder =
                    batching ? proxies.builder().withOptimization(Optimizations.batching()) : proxies.builder();
            return builder.build((batching + ":" + key).getBytes(UTF_8), () -> limit);
        });
        return key -> buckets[key].tryConsume(1);
    }

    private static IntPredicate script(RedisClient lettuce) throws IOException {
        RedisCommands<String, String> commands = lettuce.connect().sync();
        String digest = commands.scriptLoad(Files.readString(Path.of("deploy/bench/gcra.lua")));
        return key -> {
            List<Long> result = commands.evalsha(
                    digest, ScriptOutputType.MULTI, new String[] {"gcra:" + key}, "1000", "1000000000");
            return result.get(0) == 1;
        };
    }

    private static void compare(int rounds, List<Contestant> contestants) throws Exception {
        System.out.printf(
                "%-8s %-6s %-23s %22s %8s %8s%n",
                "threads", "keys", "client", "µs a check (min, max)", "client's", "÷ weir");
        for (Load load : LOADS) {
            double[][] totals = new double[contestants.size()][rounds];
            double[][] clients = new double[contestants.size()][rounds];
            for (Contestant contestant : contestants) {
                measure(contestant, LOADS.get(1), load == LOADS.get(0) ? WARM_UP : Duration.ZERO);
                measure(contestant, load, WARM_UP);
            }
            for (int round = 0; round < rounds; round++) {
                for (int i = 0; i < contestants.size(); i++) {
                    Cost cost = measure(contestants.get(i), load, ROUND);
                    totals[i][round] = cost.client + cost.server;
                    clients[i][round] = cost.client;
                }
            }
            for (int i = 0; i < contestants.size(); i++) {
                Arrays.sort(totals[i]);
                Arrays.sort(clients[i]);
                double median = totals[i][rounds / 2];
                String spread = "%.1f (%.0f, %.0f)".formatted(median, totals[i][0], totals[i][rounds - 1]);
                System.out.printf(
                        "%-8d %-6d %-23s %22s %8.1f %8.1f%n",
                        load.threads,
                        load.keys,
                        contestants.get(i).name,
                        spread,
                        clients[i][rounds / 2],
                        median / totals[0][rounds / 2]);
            }
        }
    }

    /** Microseconds of processor time for a check. */
    private record Cost(double client, double server) {}

    private static Cost measure(Contestant contestant, Load load, Duration time) throws Exception {
        ExecutorService pool = Executors.newFixedThreadPool(load.threads);
        double client = microseconds(ProcessHandle.current());
        double server = microseconds(contestant.server);
        long end = System.nanoTime() + time.toNanos();
        Callable<Long> caller = () -> {
            long count = 0;
            for (; System.nanoTime() < end; count++) {
                if (!contestant.check.test(ThreadLocalRandom.current().nextInt(load.keys))) {
                    throw new IllegalStateException(contestant.name + " has denied a check");
                }
            }
            return count;
        };
        try {
            long checks = 0;
            for (Future<Long> count : pool.invokeAll(Collections.nCopies(load.threads, caller))) {
                checks += count.get();
            }
            return new Cost(
                    (microseconds(ProcessHandle.current()) - client) / checks,
                    (microseconds(contestant.server) - server) / checks);
        } finally {
            pool.shutdown();
        }
    }

    private static double microseconds(ProcessHandle process) {
        return process.info().totalCpuDuration().orElseThrow().toNanos() / 1e3;
    }
}
