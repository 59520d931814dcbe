package io.weir.client.spring;

import io.weir.client.servlet.Admission;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Limits a handler of Spring MVC by its user or by a header, or else by the client's address.
 *
 * <pre>
 * &#64;RateLimit("10/m")
 * &#64;GetMapping("/orders")
 * List&lt;Order&gt; orders() { ... }
 * </pre>
 *
 * <p>On a controller it gives each handler that limit, beside the handler's own: a request counts in both or in
 * neither. Anywhere else, and with a malformed
 * rate, it stops the start of the application.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.METHOD, ElementType.TYPE})
public @interface RateLimit {
    /** The rates, such as "10/m" or {"5/s", "100/h"}. Each may be a placeholder, such as "${orders.rate}". */
    String[] value();

    /**
     * Handlers with the same name share a count, and need the same rates and header. By default each has its own count,
     * which starts again if the handler is renamed.
     */
    String name() default "";

    /**
     * The header whose value is counted in place of the user, such as "X-Api-Key". It may be a placeholder. A request
     * without it counts by the client's address. Each new value gets a new count, so verify the header before the handler.
     */
    String header() default "";

    /** The statuses that count, such as 401. Other requests are given back. By default all count. */
    int[] countStatus() default {};

    /** Whether the handler may set the real cost, with {@link Admission#setCost(long)}. */
    boolean reserve() default false;
}
