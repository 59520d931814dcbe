package io.weir.client.testing;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

@Isolated
class WeirServerTest {
    @Test
    void saysWhatToInstall(@TempDir Path empty) {
        String before = System.setProperty("weir.binary", empty.resolve("weir").toString());
        try {
            Exception e = assertThrows(IllegalStateException.class, WeirServer::start);
            assertTrue(e.getMessage().contains("install weir from a release"), e.getMessage());
        } finally {
            System.getProperties().compute("weir.binary", (name, value) -> before);
        }
    }
}
