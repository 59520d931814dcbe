package io.weir.client;

import static io.weir.client.testing.Nodes.newKey;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.management.UnixOperatingSystemMXBean;
import io.weir.client.testing.Nodes;
import io.weir.client.testing.WeirServer;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CyclicBarrier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The files and sockets of a client. */
@Timeout(180)
class ResourcesTest {
    @Test
    void theLastKeyStaysWhileItsFileIsMissingOrEmpty(@TempDir Path folder) throws IOException {
        Path file = Files.writeString(folder.resolve("key"), "secret");
        KeyFile emptied = new KeyFile(file);
        KeyFile deleted = new KeyFile(file);
        Files.writeString(file, "");
        assertEquals("secret", emptied.get());
        Files.delete(file);
        assertEquals("secret", deleted.get());
    }

    @Test
    void aThousandCallersShareTheConnections() throws Exception {
        var system = (UnixOperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        try (WeirServer node = Nodes.start(Nodes.POLICIES);
                Weir weir = Nodes.client(node.url(), "jvm").build()) {
            long before = system.getOpenFileDescriptorCount();
            CyclicBarrier start = new CyclicBarrier(1000);
            List<Long> opened = Nodes.atOnce(1000, () -> {
                start.await();
                weir.reserve(List.of(Check.limit(newKey(), "5/m"), Check.limit(newKey(), "9/h")))
                        .cancel();
                synchronized (system) { // counting takes a descriptor too
                    return system.getOpenFileDescriptorCount() - before;
                }
            });
            assertTrue(Collections.max(opened) < 200, Collections.max(opened) + " descriptors");
        }
    }
}
