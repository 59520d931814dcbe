package client

import "github.com/weir-io/weir/internal/attribute/httpattr"

// Proxies lists the networks of the proxies that are trusted to name a request's client, as in X-Forwarded-For. It is a
// slice of [net/netip.Prefix], and nil trusts no proxy.
//
// Its method UnmarshalText reads a comma-separated list of networks, addresses and the words loopback and private, such as
// "loopback, 203.0.113.0/24". So [flag.TextVar] can set it.
type Proxies = httpattr.Proxies

var (
	// Loopback trusts proxies on this machine: 127.0.0.0/8 and ::1.
	Loopback = httpattr.Loopback
	// Private trusts proxies in private, shared and link-local networks: 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16,
	// 100.64.0.0/10, 169.254.0.0/16, fc00::/7 and fe80::/10. It does not include [Loopback].
	Private = httpattr.Private
)
