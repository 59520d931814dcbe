package io.weir.client.spring;

import static java.util.Objects.requireNonNull;

import io.weir.client.Weir;
import io.weir.client.servlet.WeirFilter;
import jakarta.servlet.Filter;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.security.authentication.AuthenticationManager;
import org.springframework.security.authentication.ObservationAuthenticationManager;
import org.springframework.security.authentication.ProviderManager;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.authentication.AbstractAuthenticationProcessingFilter;
import org.springframework.security.web.authentication.UsernamePasswordAuthenticationFilter;
import org.springframework.security.web.authentication.www.BasicAuthenticationFilter;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.function.SingletonSupplier;
import org.springframework.web.servlet.HandlerExceptionResolver;

/** Guards the logins of Spring Security if "weir.login.rate" is set, and warns of logins that nothing limits. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
@ConditionalOnClass({ProviderManager.class, SecurityFilterChain.class})
class LoginConfiguration {
    private static final String RATE = "weir.login.rate";

    @Bean
    @ConditionalOnProperty(RATE)
    LoginGuard weirLoginGuard(Weir weir, WeirProperties properties) {
        return new LoginGuard(
                weir,
                requireNonNull(properties.login().rate()),
                properties.login().addressRate());
    }

    /** Spring Security also hands the managers that it builds by itself to this processor. */
    @Bean
    @ConditionalOnProperty(RATE)
    static BeanPostProcessor weirLoginProcessor(ObjectProvider<LoginGuard> guards) {
        Supplier<LoginGuard> guard = SingletonSupplier.of(guards::getObject);
        return new BeanPostProcessor() {
            @Override
            public Object postProcessAfterInitialization(Object bean, String name) {
                return bean instanceof ProviderManager manager && !isGuarded(bean)
                        ? new GuardedManager(manager, guard)
                        : bean;
            }
        };
    }

    @Bean
    @ConditionalOnProperty(RATE)
    LoginDenialFilter weirLoginDenials(Weir weir, ObjectProvider<WeirFilter.DenialWriter> denied) {
        return new LoginDenialFilter(ServletConfiguration.builder(weir, denied).build());
    }

    @Bean
    SmartInitializingSingleton weirLoginAudit(
            Weir weir,
            WeirProperties properties,
            Environment environment,
            ObjectProvider<SecurityFilterChain> chains,
            ObjectProvider<AuthenticationManager> beans) {
        return () -> {
            List<Object> managers = chains.stream()
                    .flatMap(chain -> chain.getFilters().stream())
                    .filter(LoginConfiguration::mayComparePasswords)
                    .flatMap(LoginConfiguration::managerOf)
                    .toList();
            boolean policiesSeeLogins = properties.filter().enabled()
                    && properties.filter().orderIn(environment) < WeirProperties.securityOrder(environment);
            if (properties.login().rate() == null) {
                if (!managers.isEmpty() && !policiesSeeLogins) {
                    weir.warn("logins are not limited, since Spring Security answers them before any limit: set " + RATE
                            + "=5/15m");
                }
            } else if (managers.isEmpty() && beans.stream().findAny().isEmpty()) {
                weir.warn(RATE + " has found no form login, no Basic and no AuthenticationManager bean: if you compare "
                        + "passwords yourself, use @RateLimit with countStatus");
            } else {
                Stream.concat(managers.stream(), beans.stream()).forEach(LoginConfiguration::requireGuarded);
            }
        };
    }

    /** An application's own filter for logins may do so, as one that reads JSON does. */
    private static boolean mayComparePasswords(Filter filter) {
        boolean isOwn = !filter.getClass().getName().startsWith("org.springframework.security.");
        return filter instanceof UsernamePasswordAuthenticationFilter
                || filter instanceof BasicAuthenticationFilter
                || (isOwn && filter instanceof AbstractAuthenticationProcessingFilter);
    }

    /** Returns the manager of a filter, if it has one. The getter is protected. */
    private static Stream<Object> managerOf(Filter filter) {
        Method getter = requireNonNull(ReflectionUtils.findMethod(filter.getClass(), "getAuthenticationManager"));
        ReflectionUtils.makeAccessible(getter);
        return Stream.ofNullable(ReflectionUtils.invokeMethod(getter, filter));
    }

    private static void requireGuarded(Object manager) {
        if (!isGuarded(manager)) {
            throw new IllegalStateException(RATE + " cannot guard the AuthenticationManager "
                    + manager.getClass().getName() + ": make it a bean of the class ProviderManager");
        }
    }

    /** Spring Security wraps the managers that it builds for observation, and refers to beans through proxies. */
    private static boolean isGuarded(Object manager) {
        return manager instanceof GuardedManager
                || manager instanceof ObservationAuthenticationManager
                || Proxy.isProxyClass(manager.getClass());
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
    @ConditionalOnClass({SecurityFilterChain.class, HandlerExceptionResolver.class})
    @ConditionalOnProperty(RATE)
    static class Mvc {
        @Bean
        LoginDenialResolver weirLoginDenialResolver(LoginDenialFilter filter) {
            return new LoginDenialResolver(filter);
        }
    }
}
