package io.weir.client.spring;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Finds each {@link RateLimit} that would limit nothing. */
final class RateLimitAudit {
    private RateLimitAudit() {}

    /** Throws if a bean has the annotation on anything but the given handlers and their controllers. */
    static void requireOnlyOn(Map<Class<?>, Set<Method>> handlers, ListableBeanFactory beans) {
        for (String name : beans.getBeanDefinitionNames()) {
            Class<?> declared = beans.getType(name, false);
            Class<?> type = declared == null ? Object.class : ClassUtils.getUserClass(declared);
            if (type.getName().startsWith("org.springframework.")
                    || !AnnotationUtils.isCandidateClass(type, RateLimit.class)) {
                continue;
            }
            Set<Method> own = handlers.getOrDefault(type, Set.of());
            if (own.isEmpty() && AnnotatedElementUtils.hasAnnotation(type, RateLimit.class)) {
                throw misplaced(type.getName());
            }
            for (Method method : methodsOf(type)) {
                // A handler may override a method with other types of parameters, as that of a generic interface.
                boolean isHandler = own.stream()
                        .anyMatch(handler -> handler.getName().equals(method.getName())
                                && handler.getParameterCount() == method.getParameterCount());
                if (!isHandler && AnnotatedElementUtils.hasAnnotation(method, RateLimit.class)) {
                    throw misplaced(type.getName() + "." + method.getName());
                }
            }
        }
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
