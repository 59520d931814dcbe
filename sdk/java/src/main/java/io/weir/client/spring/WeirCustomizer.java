package io.weir.client.spring;

import io.weir.client.Weir;

/** A bean that sets further options of the client. */
@FunctionalInterface
public interface WeirCustomizer {
    /** Gets the builder after the properties were applied to it. */
    void customize(Weir.Builder builder);
}
