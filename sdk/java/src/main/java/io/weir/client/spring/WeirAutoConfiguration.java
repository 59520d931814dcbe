package io.weir.client.spring;

import io.micrometer.core.instrument.MeterRegistry;
import io.weir.client.Weir;
import io.weir.client.servlet.WeirFilter;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;

/**
 * Makes a {@link Weir} from the properties "weir.nodes" and "weir.domain", and applies it to a servlet application.
 * Spring closes the client after the web server has finished its requests.
 *
 * <p>A bean of the type {@link WeirCustomizer} or {@link WeirFilterCustomizer} sets further options of
 * the client or of the filter for policies. A {@link WeirFilter.DenialWriter} writes all denials.
 */
@AutoConfiguration
@EnableConfigurationProperties(WeirProperties.class)
@Import({ServletConfiguration.class, LoginConfiguration.class})
public final class WeirAutoConfiguration {
    WeirAutoConfiguration() {}

    @Bean
    @ConditionalOnMissingBean
    Weir weir(
            WeirProperties properties,
            ObjectProvider<SslBundles> bundles,
            ObjectProvider<WeirCustomizer> customizers,
            ObjectProvider<Consumer<Weir.Builder>> consumers) {
        if (!properties.enabled()) {
            warnOfNoLimits("weir.enabled is false");
            return Weir.unlimited();
        } else if (properties.nodes().isEmpty() || properties.domain().isEmpty()) {
            throw new IllegalStateException(
                    "set the properties weir.nodes and weir.domain, such as http://127.0.0.1:7072 and site");
        } else if (!properties.key().isEmpty() && !properties.keyFile().isEmpty()) {
            throw new IllegalStateException("set only one of the properties weir.key and weir.key-file");
        }
        Weir.Builder builder = Weir.builder(properties.nodes().toArray(String[]::new))
                .domain(properties.domain())
                .timeout(properties.timeout())
                .noAnswer(properties.noAnswer())
                .beforeFirstVerdict(properties.beforeFirstVerdict())
                .plaintextKey(properties.plaintextKey());
        if (!properties.key().isEmpty()) {
            builder.key(properties.key());
        } else if (!properties.keyFile().isEmpty()) {
            builder.keyFile(Path.of(properties.keyFile()));
        }
        if (properties.rulesFile() != null) {
            builder.rulesFile(properties.rulesFile());
        }
        if (!properties.sslBundle().isEmpty()) {
            builder.tlsSource(contextsOf(bundles.getObject(), properties.sslBundle()));
        }
        customizers.orderedStream().forEach(customizer -> customizer.customize(builder));
        consumers.orderedStream().forEach(consumer -> consumer.accept(builder));
        return builder.build();
    }

    static void warnOfNoLimits(String why) {
        System.getLogger("io.weir.client").log(System.Logger.Level.WARNING, "weir: nothing is limited, since " + why);
    }

    /** Returns the context of a bundle as it was last loaded. */
    private static Supplier<SSLContext> contextsOf(SslBundles bundles, String name) {
        AtomicReference<SSLContext> context =
                new AtomicReference<>(bundles.getBundle(name).createSslContext());
        bundles.addBundleUpdateHandler(name, bundle -> context.set(bundle.createSslContext()));
        return () -> Objects.requireNonNull(context.get());
    }

    @Bean
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
    SmartInitializingSingleton weirReactiveAudit(
            Weir weir, WeirProperties properties, ConfigurableListableBeanFactory beans) {
        if (properties.login().rate() != null) {
            throw new IllegalStateException("weir.login.rate does not work with WebFlux");
        } else if (properties.filter().enabled()) {
            weir.warn("policies are not applied to requests under WebFlux: use weir proxy or call Weir yourself, "
                    + "and set weir.filter.enabled=false");
        }
        return () -> RateLimitAudit.requireOnlyOn(Map.of(), beans);
    }

    @Bean
    @ConditionalOnMissingBean(name = {"weirRateLimitAudit", "weirReactiveAudit"})
    SmartInitializingSingleton weirAuditWithoutMvc(ConfigurableListableBeanFactory beans) {
        return () -> RateLimitAudit.requireOnlyOnControllers(beans);
    }

    @Bean
    @ConditionalOnProperty("weir.login.rate")
    @ConditionalOnMissingClass("org.springframework.security.web.SecurityFilterChain")
    SmartInitializingSingleton weirLoginWithoutSecurity() {
        return () -> {
            throw new IllegalStateException(
                    "weir.login.rate needs Spring Security: without it, use @RateLimit with countStatus");
        };
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(MeterRegistry.class)
    static class Metrics {
        @Bean
        WeirCustomizer weirTimers(ObjectProvider<MeterRegistry> registries) {
            return builder -> registries.ifUnique(registry -> builder.onVerdict(new VerdictTimers(registry)));
        }
    }
}
