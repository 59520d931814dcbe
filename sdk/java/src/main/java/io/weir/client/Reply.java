package io.weir.client;

/** A response of HTTP. */
record Reply(int status, String body, boolean keepsAlive) {}
