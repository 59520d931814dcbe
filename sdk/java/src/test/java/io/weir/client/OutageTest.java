package io.weir.client;

import static io.weir.client.testing.Nodes.eventually;
import static io.weir.client.testing.Nodes.newKey;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.weir.client.testing.Nodes;
import io.weir.client.testing.WeirServer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The settlements that a client keeps while its node is down. */
@Timeout(240)
class OutageTest {
    private static final long COUNT = 1_000_000;

    private final String address = "127.0.0.1:" + Nodes.freePort();
    private final Check limit = Check.limit(newKey(), COUNT + "/d").anchorAtFirstHit();

    /** The errors that tell of lost settlements. */
    private final Queue<String> lost = new ConcurrentLinkedQueue<>();

    private Weir connect() {
        return Nodes.client("http://" + address, "jvm")
                .noAnswer(Weir.NoAnswer.OPEN)
                .onError(error -> {
                    if (!error.getMessage().startsWith("requests pass")) {
                        lost.add(error.getMessage());
                    }
                })
                .build();
    }

    private WeirServer startNode() {
        return Nodes.start(Nodes.POLICIES, "--http-addr=" + address);
    }

    private static void settle(Weir weir, Check check, String attribute, int cost) throws InterruptedException {
        try (Reservation reservation = weir.reserve(check)) {
            reservation.setCost(Map.of(attribute, cost));
        }
    }

    @Test
    void moreThan10000KeptSettlementsAreBilledOnce() throws Exception {
        Nodes.requireBinary();
        Weir weir = connect();
        for (int i = 0; i < 12_000; i++) {
            settle(weir, limit, "", 3);
        }
        try (WeirServer node = startNode();
                Weir admin = Nodes.client(node.url(), "jvm").build()) {
            try (weir) {
                assertEquals(0, lost.size());
                eventually(true, () -> admin.peek(limit).remaining() < COUNT);
            }
            assertEquals(0, lost.size());
            assertEquals(36_000, COUNT - admin.peek(limit).remaining());
        }
    }

    @Test
    void settlementsBeyond64MiBAreReported() throws Exception {
        Nodes.requireBinary();
        Map<String, String> attributes = new HashMap<>(Map.of("path", "/budget"));
        for (int i = 0; i < 28; i++) {
            attributes.put("a" + i, "x".repeat(2000));
        }
        Weir weir = connect();
        for (int i = 0; i < 1300; i++) {
            attributes.put("user", "user" + i % 20);
            settle(weir, Check.of(attributes), "tokens", 1);
        }
        try (WeirServer node = startNode();
                Weir admin = Nodes.client(node.url(), "jvm").build()) {
            weir.close();
            long billed = 0;
            for (int i = 0; i < 20; i++) {
                Check budget = Check.of(Map.of("path", "/budget", "user", "user" + i));
                billed += 100 - admin.peek(budget).remaining();
            }
            assertTrue(billed > 1100 && billed < 1198, billed + " were billed"); // 64 MiB hold the attributes of 1,198
            assertEquals(1300, billed + lost.size());
            assertEquals("a cost was not settled: too many calls wait for a node", lost.peek());
        }
    }

    @Test
    void closeReportsWhatNoNodeTakes() throws Exception {
        try (Weir weir = connect()) {
            for (int i = 0; i < 50; i++) {
                settle(weir, limit, "", 3);
            }
        }
        assertEquals(List.of("closed before 50 settlements and releases were sent"), List.copyOf(lost));
    }
}
