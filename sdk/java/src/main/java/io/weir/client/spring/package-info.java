/**
 * Configures the client, the filter and {@link io.weir.client.spring.RateLimit} in Spring Boot 3.5 and 4.
 */
@NullMarked
package io.weir.client.spring;

import org.jspecify.annotations.NullMarked;
