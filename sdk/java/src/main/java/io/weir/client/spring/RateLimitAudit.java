package io.weir.client.spring;

import static java.util.Objects.requireNonNull;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.stereotype.Controller;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Finds each {@link RateLimit} that would limit nothing. */
final class RateLimitAudit {
    private RateLimitAudit() {}

    /** Throws if a bean has the annotation on anything but the given handlers and their controllers. */
    static void requireOnlyOn(Map<Class<?>, Set<Method>> handlers, ConfigurableListableBeanFactory beans) {
        classesOf(beans).forEach(type -> requireOnlyOn(handlers.getOrDefault(type, Set.of()), type));
    }

    /** Throws if a bean that is no controller has it. A test or a job may load controllers that it never serves. */
    static void requireOnlyOnControllers(ConfigurableListableBeanFactory beans) {
        classesOf(beans)
                .filter(type -> !AnnotatedElementUtils.hasAnnotation(type, Controller.class))
                .forEach(type -> requireOnlyOn(Set.of(), type));
    }

    private static void requireOnlyOn(Set<Method> handlers, Class<?> type) {
        if (handlers.isEmpty() && AnnotatedElementUtils.hasAnnotation(type, RateLimit.class)) {
            throw misplaced(type.getName());
        }
        List<Method> served = handlers.stream()
                .map(handler -> AopUtils.getMostSpecificMethod(handler, type))
                .toList();
        for (Method method : methodsOf(type)) {
            if (AnnotatedElementUtils.hasAnnotation(method, RateLimit.class)
                    && !served.contains(AopUtils.getMostSpecificMethod(method, type))) {
                throw misplaced(type.getName() + "." + method.getName());
            }
        }
    }

    /** Returns the classes of the application's beans, also of those behind proxies. */
    private static Stream<Class<?>> classesOf(ConfigurableListableBeanFactory beans) {
        return Stream.of(beans.getBeanDefinitionNames())
                .filter(name -> beans.getType(name, false) != null)
                .map(name -> requireNonNull(AutoProxyUtils.determineTargetClass(beans, name)))
                .<Class<?>>map(ClassUtils::getUserClass)
                .filter(type -> !type.getName().startsWith("org.springframework.")
                        && AnnotationUtils.isCandidateClass(type, RateLimit.class));
    }

    private static List<Method> methodsOf(Class<?> type) {
        try {
            return List.of(ReflectionUtils.getUniqueDeclaredMethods(type, ReflectionUtils.USER_DECLARED_METHODS));
        } catch (IllegalStateException e) {
            return List.of(); // the class is a library's, and names a class that is not installed
        }
    }

    private static IllegalStateException misplaced(String place) {
        return new IllegalStateException("@RateLimit of " + place
                + " would limit nothing: it works only on handlers of Spring MVC. Call Weir.limit there instead");
    }
}
