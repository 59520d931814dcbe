package io.weir.client.spring;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toSet;

import io.weir.client.Weir;
import io.weir.client.servlet.AdmissionListener;
import io.weir.client.servlet.WeirFilter;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.web.method.HandlerMethod;
import org.springframework.web.servlet.handler.MappedInterceptor;
import org.springframework.web.servlet.mvc.method.RequestMappingInfoHandlerMapping;

/** Registers the filter for policies, and the interceptor for {@link RateLimit}. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
class ServletConfiguration {
    static WeirFilter.Builder builder(Weir weir, ObjectProvider<WeirFilter.DenialWriter> denied) {
        WeirFilter.Builder builder = WeirFilter.builder(weir);
        denied.ifAvailable(builder::denied);
        return builder;
    }

    @Bean
    AdmissionListener weirAdmissionListener() {
        return new AdmissionListener();
    }

    @Bean
    @ConditionalOnProperty(name = "server.forward-headers-strategy", havingValue = "framework")
    SmartInitializingSingleton weirForwardedAudit(Weir weir) {
        return () -> weir.warn("with server.forward-headers-strategy=framework, a client chooses its address by "
                + "X-Forwarded-For, unless your proxy replaces that header: use the strategy native");
    }

    @Bean
    FilterRegistrationBean<WeirFilter> weirPolicyFilter(
            Weir weir,
            WeirProperties properties,
            Environment environment,
            ObjectProvider<WeirFilter.DenialWriter> denied,
            ObjectProvider<WeirFilterCustomizer> customizers,
            ObjectProvider<Consumer<WeirFilter.Builder>> consumers) {
        WeirFilter.Builder builder = builder(weir, denied);
        properties.filter().headers().forEach(builder::header);
        customizers.orderedStream().forEach(customizer -> customizer.customize(builder));
        consumers.orderedStream().forEach(consumer -> consumer.accept(builder));
        FilterRegistrationBean<WeirFilter> registration = new FilterRegistrationBean<>(builder.build());
        registration.setEnabled(properties.filter().enabled());
        registration.setOrder(properties.filter().orderIn(environment));
        return registration;
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
    @ConditionalOnClass(MappedInterceptor.class)
    static class Mvc {
        @Bean
        RateLimitInterceptor weirRateLimits(
                ObjectProvider<Weir> weir,
                ObjectProvider<WeirFilter.DenialWriter> denied,
                ConfigurableListableBeanFactory beans) {
            return new RateLimitInterceptor(() -> builder(weir.getObject(), denied), beans);
        }

        @Bean
        DenialResolver weirDenialResolver(Weir weir, ObjectProvider<WeirFilter.DenialWriter> denied) {
            return new DenialResolver(builder(weir, denied).build());
        }

        /** Every handler mapping finds such a bean, also in an application that configures Spring MVC by itself. */
        @Bean
        MappedInterceptor weirInterceptor(RateLimitInterceptor interceptor) {
            return new MappedInterceptor(null, interceptor);
        }

        @Bean
        SmartInitializingSingleton weirRateLimitAudit(
                RateLimitInterceptor interceptor,
                ObjectProvider<RequestMappingInfoHandlerMapping> mappings,
                ConfigurableListableBeanFactory beans) {
            return () -> {
                Map<Class<?>, Set<Method>> handlers = mappings.stream()
                        .flatMap(mapping -> mapping.getHandlerMethods().values().stream())
                        .filter(interceptor::isLimited)
                        .collect(groupingBy(HandlerMethod::getBeanType, mapping(HandlerMethod::getMethod, toSet())));
                RateLimitAudit.requireOnlyOn(handlers, beans);
            };
        }
    }
}
