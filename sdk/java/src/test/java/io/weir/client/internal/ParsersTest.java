package io.weir.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

class ParsersTest {
    @Test
    void addressesGetTheirCanonicalForm() {
        Map.of(
                        "[2001:DB8:0:0:0:0:0:1]",
                        "2001:db8::1",
                        "0:0:0:0:0:0:0:1",
                        "::1",
                        "::",
                        "::",
                        "1:0:0:2:0:0:0:0",
                        "1:0:0:2::",
                        "fe80::1%eth0",
                        "fe80::1",
                        "::ffff:192.0.2.1",
                        "192.0.2.1",
                        "1:0:2:3:4:5:6:7",
                        "1:0:2:3:4:5:6:7")
                .forEach((text, want) -> assertEquals(want, Addresses.format(Addresses.parse(text)), text));
        List.of("", "localhost", "1.2.3", "256.1.1.1", "a:b", "1.2.3.4:80")
                .forEach(text -> assertNull(Addresses.parse(text), text));
    }

    @Test
    void ratesAreParsed() {
        assertEquals(new Rate(1000, 86_400_000), Rate.parse("1_000/day"));
        assertEquals(new Rate(5, 90_005), Rate.parse("5/1m30s5ms"));
        assertEquals(new Rate(10, 60_000), Rate.parse("10/min"));
        assertEquals(new Rate(10, 3_665_000), Rate.parse("10/1hr1min5sec"));
        assertEquals(1_000_000_000_000L, Rate.parse("1_000_000_000_000/366d").count());
        for (String text : List.of(
                "", "10", "10/mn", "10/0s", "-1/s", "1/month", "1/367d", "1000000000001/s", "9".repeat(30) + "/s")) {
            assertThrows(IllegalArgumentException.class, () -> Rate.parse(text), text);
        }
    }

    @Test
    void stringsSurviveJson() {
        String text = "a\"\\\n\0ü😀";
        assertEquals(
                text + "\ufffd",
                Json.parse("{\"s\":" + Json.quote(text + "\ud800") + "}").text("s"));
    }

    @Test
    void damagedJsonIsParsedOrRefused() {
        String valid = "{\"a\":[1.5e3,true,null,{\"b\":\"\\u00e4\\n\"}],\"c\":-2}";
        Random random = new Random(1);
        int refused = 0;
        for (int i = 0; i < 5000; i++) {
            StringBuilder text = new StringBuilder(valid);
            text.setCharAt(random.nextInt(text.length()), valid.charAt(random.nextInt(valid.length())));
            text.setLength(random.nextBoolean() ? text.length() : random.nextInt(text.length()));
            try {
                Json.parse(text.toString());
            } catch (IllegalArgumentException e) { // any other exception fails the test
                refused++;
            }
        }
        assertTrue(refused > 2500 && refused < 5000, "refused " + refused);
    }
}
