package io.weir.client.spring;

import io.weir.client.Weir;
import io.weir.client.internal.Rate;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.core.env.Environment;

/** The properties "weir.*". sdk/java/README.md describes them. An unknown one stops the start. */
@ConfigurationProperties(prefix = "weir", ignoreUnknownFields = false)
record WeirProperties(
        @DefaultValue("true") boolean enabled,
        @DefaultValue List<String> nodes,
        @DefaultValue("") String domain,
        @DefaultValue("1s") Duration timeout,
        @DefaultValue("local") Weir.NoAnswer noAnswer,
        @DefaultValue("open") Weir.NoAnswer beforeFirstVerdict,
        @Nullable String rulesFile,
        @DefaultValue("") String key,
        @DefaultValue("") String keyFile,
        boolean plaintextKey,
        @DefaultValue("") String sslBundle,
        @DefaultValue Filter filter,
        @DefaultValue Login login) {

    /** The filter that applies policies. The headers are by the names of their attributes. */
    record Filter(
            @DefaultValue("true") boolean enabled,
            @Nullable Integer order,
            @DefaultValue Map<String, String> headers) {
        /** By default the filter follows Spring Security, so that it knows the user. */
        int orderIn(Environment environment) {
            return order == null ? Math.max(securityOrder(environment) + 1, 0) : order;
        }
    }

    /** The rates of failed logins. */
    record Login(@Nullable String rate, @Nullable String addressRate) {
        Login {
            if (rate == null && addressRate != null) {
                throw new IllegalArgumentException("weir.login.address-rate needs weir.login.rate");
            }
            requireRate("weir.login.rate", rate);
            requireRate("weir.login.address-rate", addressRate);
        }

        private static void requireRate(String property, @Nullable String rate) {
            try {
                var _ = rate == null ? null : Rate.parse(rate);
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(property + ": " + e.getMessage(), e);
            }
        }
    }

    /** Returns the order of Spring Security's filter. It leaves room for one that follows. */
    static int securityOrder(Environment environment) {
        int order = environment.getProperty("spring.security.filter.order", Integer.class, -100);
        return Math.min(order, Integer.MAX_VALUE - 1);
    }

    /** Leaves out the key. */
    @Override
    public String toString() {
        return "weir.nodes=" + nodes + " weir.domain=" + domain;
    }
}
