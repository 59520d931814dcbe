package io.weir.client.spring;

import io.weir.client.servlet.WeirFilter;

/** A bean that sets further options of the filter for policies. */
@FunctionalInterface
public interface WeirFilterCustomizer {
    /** Gets the builder after the properties were applied to it. */
    void customize(WeirFilter.Builder builder);
}
