package io.weir.client.internal;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.security.Principal;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.security.authentication.AbstractAuthenticationToken;
import org.springframework.security.core.AuthenticatedPrincipal;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Finds principals whose name cannot be a key. Spring Security names a principal of an unknown type by its toString,
 * which may change with each request and may hold secrets.
 */
public final class Principals {
    /** Matches the result of Object.toString. */
    private static final Pattern OBJECT_IDENTITY =
            Pattern.compile("([a-z][\\w.]*\\.[A-Z][\\w$]*|\\[[\\w.$;]+)@[\\da-f]{1,8}");

    /** Matches the start of a list of fields, as records, maps, Lombok and Kotlin write it. */
    private static final Pattern FIELDS = Pattern.compile("[\\w.$@ ]*+[\\[({][^=]*+=");

    private static final boolean HAS_SPRING_SECURITY = isPresent("org.springframework.security.core.Authentication");

    private Principals() {}

    /** Returns the name of the class whose toString stands in for a principal's name, or null if it has a real name. */
    public static @Nullable String namelessType(Principal principal) {
        String name = principal.getName();
        if (name == null) {
            return null;
        } else if (OBJECT_IDENTITY.matcher(name).matches()) {
            return name.substring(0, name.indexOf('@'));
        }
        return HAS_SPRING_SECURITY ? Spring.namelessType(principal, name) : null;
    }

    /** Reports whether a string looks like the result of a default or generated toString. */
    private static boolean describesObject(String text) {
        return FIELDS.matcher(text).lookingAt()
                || (text.indexOf('@') > 0 && OBJECT_IDENTITY.matcher(text).matches());
    }

    private static boolean isPresent(String type) {
        try {
            Class.forName(type, false, Principals.class.getClassLoader());
            return true;
        } catch (ClassNotFoundException e) {
            return false;
        }
    }

    /** This class is loaded only if Spring Security is present. */
    private static final class Spring {
        /** An id may lie within so many wrappers. The bound also ends a cycle. */
        private static final int MAX_WRAPPERS = 4;

        static @Nullable String namelessType(Principal principal, String name) {
            Object user = principal instanceof Authentication token ? token.getPrincipal() : null;
            if (user == null || isId(user) || user instanceof UserDetails || user instanceof AuthenticatedPrincipal) {
                return null;
            }
            boolean hasOwnName =
                    ClassUtils.getMethod(principal.getClass(), "getName").getDeclaringClass()
                            != AbstractAuthenticationToken.class;
            if (user instanceof Principal inner) {
                return hasOwnName ? null : namelessType(inner, name);
            }
            boolean usesToString = !hasOwnName || (describesObject(name) && name.equals(user.toString()));
            return !usesToString || showsId(user, name) ? null : user.getClass().getName();
        }

        /** Reports whether the result of an object's toString is one of its fields, or stands for its only id. */
        private static boolean showsId(Object user, String text) {
            boolean isField = fieldsOf(user).stream()
                    .map(field -> read(field, user))
                    .anyMatch(value -> isId(value) && text.equals(String.valueOf(value)));
            return isField || wrapsId(user, text, MAX_WRAPPERS);
        }

        private static boolean wrapsId(@Nullable Object value, String text, int wrappers) {
            if (value == null || wrappers == 0 || isId(value)) {
                return isId(value);
            }
            List<Field> fields = fieldsOf(value);
            boolean showsIdentity = text.contains(value.getClass().getName() + "@");
            return !showsIdentity && fields.size() == 1 && wrapsId(read(fields.get(0), value), text, wrappers - 1);
        }

        private static boolean isId(@Nullable Object value) {
            return value instanceof CharSequence
                    || value instanceof Number
                    || value instanceof UUID
                    || value instanceof Enum;
        }

        private static List<Field> fieldsOf(Object value) {
            return Stream.<Class<?>>iterate(value.getClass(), Objects::nonNull, Class::getSuperclass)
                    .flatMap(type -> Stream.of(type.getDeclaredFields()))
                    .filter(field -> !Modifier.isStatic(field.getModifiers()) && !field.isSynthetic())
                    .toList();
        }

        private static @Nullable Object read(Field field, Object owner) {
            return field.trySetAccessible() ? ReflectionUtils.getField(field, owner) : null;
        }
    }
}
