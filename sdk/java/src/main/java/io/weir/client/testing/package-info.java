/**
 * Runs a real node for the tests of an application.
 */
@NullMarked
package io.weir.client.testing;

import org.jspecify.annotations.NullMarked;
