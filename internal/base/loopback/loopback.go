// Package loopback tells whether a host is on this machine, without asking DNS.
//
// All functions are safe for concurrent use. They take a host without port and brackets.
package loopback

import (
	"net/netip"
	"strings"
)

// Host reports whether a host that is bound or dialled is a loopback address or "localhost". Names below localhost
// do not count, because a resolver may send them elsewhere. Letter case matters, because Go sends requests for
// "LOCALHOST" through the proxy of the environment.
func Host(host string) bool {
	if host == "localhost" {
		return true
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback()
}

// InBrowser is [Host] for the lower-case host of a browser's request. It also accepts names below localhost, which
// browsers resolve to loopback by themselves.
func InBrowser(host string) bool { return strings.HasSuffix(host, ".localhost") || Host(host) }
