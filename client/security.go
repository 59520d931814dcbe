package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/weir-io/weir/client/internal/transport"
)

// ErrPlaintextKey is wrapped by the error of [New] if a key would leave the machine unencrypted.
var ErrPlaintextKey = errors.New("a key is not sent beyond loopback without TLS")

// WithTLS encrypts the connections. RootCAs has the authorities of the nodes' certificates, and Certificates the
// client's own, if that is its credential. A nil config trusts the system's roots.
//
// A node's certificate must name the host of its address: for dns:///name:port the name, not the addresses that
// it has. A ServerName replaces the hosts of all addresses. Unix sockets are never encrypted.
func WithTLS(config *tls.Config) Option {
	config = config.Clone()
	return WithTLSFunc(func() *tls.Config { return config })
}

// WithTLSFunc is [WithTLS] for certificates and authorities that change. config is called for each new
// connection, and must be safe for concurrent use. If a node refuses the client and config has another
// certificate by then, the client connects again.
func WithTLSFunc(config func() *tls.Config) Option {
	return func(s *settings) { s.tls = config }
}

// WithKey sends an API key or an OIDC token with every call. White space around it is dropped, and an empty key
// is none. Beyond loopback and unix sockets it needs [WithTLS] or [WithPlaintextKey].
func WithKey(key string) Option {
	return func(s *settings) {
		bearer, err := transport.CleanKey(key)
		if s.key, s.keyErr = nil, err; bearer != "" {
			s.key = func(context.Context) (string, error) { return bearer, nil }
		}
	}
}

// WithKeyFunc is [WithKey] for a key that changes. key is called as each call or stream begins, so it must be
// safe for concurrent use and answer from memory. Its error fails the call with UNAUTHENTICATED. Checks
// that a node refuses because their stream began with an earlier key are sent again with the present one.
func WithKeyFunc(key func(context.Context) (string, error)) Option {
	return func(s *settings) { s.key, s.keyIsFunc, s.keyErr = key, true, nil }
}

// WithPlaintextKey lets a key travel without TLS beyond loopback, where everyone on the way can read it. It is
// for a network that is encrypted otherwise, and for clients that get their keys before the nodes get TLS.
func WithPlaintextKey() Option {
	return func(s *settings) { s.plaintextKey = true }
}

// checkKey returns why the key cannot be sent to the addresses.
func (s *settings) checkKey(addrs []string) error {
	if s.keyErr != nil {
		return fmt.Errorf("client: %w", s.keyErr)
	}
	// Options of gRPC may have TLS. If they do not, gRPC refuses the key: see RequireTransportSecurity.
	if s.key == nil || s.tls != nil || s.plaintextKey || len(s.grpc) > 0 {
		return nil
	}
	if i := slices.IndexFunc(addrs, func(addr string) bool { return !transport.IsLocal(addr) }); i >= 0 {
		return fmt.Errorf("client: address %q: %w: use WithTLS, or WithPlaintextKey", addrs[i], ErrPlaintextKey)
	}
	return nil
}
