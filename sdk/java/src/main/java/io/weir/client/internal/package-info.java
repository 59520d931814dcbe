/**
 * Parsers that the other packages share. They are no API, and may change in any release.
 */
@NullMarked
package io.weir.client.internal;

import org.jspecify.annotations.NullMarked;
