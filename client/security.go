package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/base/netstack"
)

const (
	// maxKey is the most bytes of a key or token.
	maxKey = 16 << 10
	// A node's refusal of the client's credential stands for further checks: at first for refusedFor, since a new
	// key may not have reached the node yet, and then twice as long each time. Otherwise every check would be a
	// failed login, and nodes would delay their refusals until they seemed silent.
	refusedFor     = 100 * time.Millisecond
	longestRefusal = time.Second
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
		bearer, err := cleanKey(key)
		if s.key, s.keyErr = nil, err; bearer != "" {
			s.key = func(context.Context) (string, error) { return bearer, nil }
		}
	}
}

// WithKeyFunc is [WithKey] for a key that changes. key is called as each call or stream begins, so it must be
// safe for concurrent use and answer from memory. Its error fails the call with UNAUTHENTICATED. Checks
// that a node refuses because their stream began with an earlier key are sent again with the present one.
func WithKeyFunc(key func(context.Context) (string, error)) Option {
	return func(s *settings) { s.key, s.keyErr = key, nil }
}

// WithPlaintextKey lets a key travel without TLS beyond loopback, where everyone on the way can read it. It is
// for a network that is encrypted otherwise, and for clients that get their keys before the nodes get TLS.
func WithPlaintextKey() Option {
	return func(s *settings) { s.plaintextKey = true }
}

// cleanKey returns a key as it is sent. Its error does not quote the key.
func cleanKey(key string) (string, error) {
	switch key = strings.TrimSpace(key); {
	case len(key) > maxKey:
		return "", fmt.Errorf("the key has %d bytes: give at most %d", len(key), maxKey)
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", errors.New("the key has a space or a character that is not printable ASCII: give the key alone")
	}
	return key, nil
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
	if i := slices.IndexFunc(addrs, func(addr string) bool { return !isLocal(addr) }); i >= 0 {
		return fmt.Errorf("client: address %q: %w: use WithTLS, or WithPlaintextKey", addrs[i], ErrPlaintextKey)
	}
	return nil
}

func isSocket(addr string) bool {
	return strings.HasPrefix(addr, "unix:") || strings.HasPrefix(addr, "unix-abstract:")
}

// isLocal reports whether an address is a unix socket or on loopback.
func isLocal(addr string) bool {
	host, _, err := net.SplitHostPort(strings.TrimPrefix(strings.TrimPrefix(addr, dnsScheme), "passthrough:///"))
	return isSocket(addr) || err == nil && (host == "" || loopback.Host(strings.ToLower(host)))
}

// connect returns the node at an endpoint. Its connection is made by the first call.
func (s *settings) connect(at endpoint, options []grpc.DialOption) (*node, error) {
	var link *tlsLink
	transport := insecure.NewCredentials()
	if s.tls != nil && !isSocket(at.addr) {
		link = &tlsLink{TransportCredentials: credentials.NewTLS(nil), config: s.tls, name: at.name}
		transport = link
	}
	own := []grpc.DialOption{grpc.WithTransportCredentials(transport)}
	if s.key != nil {
		own = append(own, grpc.WithPerRPCCredentials(bearer{s.key, !s.plaintextKey && !isLocal(at.addr)}))
	}
	conn, err := netstack.NewGRPCClient(at.addr, append(own, options...)...)
	if err != nil {
		return nil, err
	}
	n := newNode(at.addr, conn)
	n.link, n.stream.key = link, s.key
	return n, nil
}

// A bearer adds the key to calls.
type bearer struct {
	key      func(context.Context) (string, error)
	needsTLS bool
}

// GetRequestMetadata returns the field authorization.
func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	key, err := b.key(ctx)
	if err == nil {
		key, err = cleanKey(key)
	}
	if err != nil {
		return nil, status.Errorf(codes.Unauthenticated, "the client has no key to send: %v", err)
	}
	if key == "" {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + key}, nil
}

// RequireTransportSecurity has gRPC refuse connections without TLS.
func (b bearer) RequireTransportSecurity() bool { return b.needsTLS }

// A tlsLink makes the TLS handshakes with one node. The nil link is that of a node without TLS.
type tlsLink struct {
	credentials.TransportCredentials
	config func() *tls.Config
	name   string // that the node's certificate must have; "" = the host of its address

	mu   sync.Mutex
	conn net.Conn // under the latest handshake; guarded by mu
	leaf []byte   // the client's certificate in it; guarded by mu
	err  error    // of it; guarded by mu
}

// ClientHandshake makes a handshake with the config as it is now.
func (l *tlsLink) ClientHandshake(ctx context.Context, name string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	config := l.config()
	if config != nil && config.ServerName != "" {
		name = config.ServerName
	} else if l.name != "" {
		name = l.name
	}
	conn, info, err := credentials.NewTLS(config).ClientHandshake(ctx, name, raw)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.leaf, l.err = raw, leafOf(config), err
	return conn, info, err
}

// Clone returns l, whose state is that of its one node.
func (l *tlsLink) Clone() credentials.TransportCredentials { return l }

func leafOf(config *tls.Config) []byte {
	if config == nil || len(config.Certificates) == 0 || len(config.Certificates[0].Certificate) == 0 {
		return nil
	}
	return config.Certificates[0].Certificate[0]
}

// renew closes the connection if the client has another certificate than it showed there.
func (l *tlsLink) renew() {
	if l == nil {
		return
	}
	leaf := leafOf(l.config())
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil && !bytes.Equal(leaf, l.leaf) {
		_ = l.conn.Close() // it may be closed already
		l.conn = nil
	}
}

// failure returns why the latest handshake failed, as the end of a message; "" if it did not.
func (l *tlsLink) failure() string {
	if l == nil {
		return ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		return ""
	}
	return ": TLS handshake failed: " + l.err.Error()
}

// refuses reports whether a code is that of a missing or bad credential, or of a missing right.
func refuses(code codes.Code) bool {
	return code == codes.Unauthenticated || code == codes.PermissionDenied
}

// refused is called when the node has refused a call. A connection keeps the certificate with which it began,
// and a stream the key, so they are ended if the client has others by now.
func (n *node) refused(ctx context.Context) {
	now := time.Now()
	if last := n.renewed.Load(); last != nil && now.Sub(*last) < refusedFor || !n.renewed.CompareAndSwap(last, &now) {
		return
	}
	n.link.renew()
	n.stream.renew(ctx)
}

// failedTLS reports whether a node was reached, and one side did not accept the other's TLS or the lack of it.
// gRPC tells that only in words.
func failedTLS(err error) bool {
	text := err.Error()
	return strings.Contains(text, "handshake failed") || strings.Contains(text, "tls: ") ||
		strings.Contains(text, "error reading server preface")
}
