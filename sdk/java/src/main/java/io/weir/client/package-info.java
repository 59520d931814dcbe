/**
 * A client of the rate limiter weir. Begin with {@link io.weir.client.Weir}.
 *
 * <p>All calls block, and all types but the builders are safe for concurrent use, also by virtual threads. Inside this
 * package, a {@code double} that is a time has the unit seconds, and instants are those of {@code Time.now()}.
 */
@NullMarked
package io.weir.client;

import org.jspecify.annotations.NullMarked;
