package io.weir.client;

/** One limit that applies to a request, with the count of the request's key. */
record Charge(KnownPolicy policy, KnownLimit limit, Count count) {
    /** Reports whether the limit denies every request while no node responds. */
    boolean needsNode() {
        return policy.failsClosed || (limit.prepaid && !policy.failsOpen);
    }
}
