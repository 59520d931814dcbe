/**
 * Limits for Jakarta Servlet 6. Begin with {@link io.weir.client.servlet.WeirFilter}.
 */
@NullMarked
package io.weir.client.servlet;

import org.jspecify.annotations.NullMarked;
