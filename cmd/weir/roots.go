package main

// Public root certificates, used only if the system has none, as in a container from scratch. A library leaves
// this choice to its program, so no other package imports them.
import _ "golang.org/x/crypto/x509roots/fallback"
