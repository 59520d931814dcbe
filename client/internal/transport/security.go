package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

const (
	// maxKey is the most bytes of a key or token.
	maxKey = 16 << 10
	// A node's refusal of the client's credential stands for further checks: at first for refusedFor, since a new
	// key may not have reached the node yet, and then twice as long each time. Otherwise every check would be a
	// failed login, and nodes would delay their refusals until they seemed silent.
	refusedFor     = 100 * time.Millisecond
	LongestRefusal = time.Second
)

// CleanKey returns a key as it is sent. Its error does not quote the key.
func CleanKey(key string) (string, error) {
	switch key = strings.TrimSpace(key); {
	case len(key) > maxKey:
		return "", fmt.Errorf("the key has %d bytes: give at most %d", len(key), maxKey)
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", errors.New("the key has a space or a character that is not printable ASCII: give the key alone")
	}
	return key, nil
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
		key, err = CleanKey(key)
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

// Refuses reports whether a code is that of a missing or bad credential, or of a missing right.
func Refuses(code codes.Code) bool {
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

// FailedTLS reports whether a node was reached, and one side did not accept the other's TLS or the lack of it.
// gRPC tells that only in words.
func FailedTLS(err error) bool {
	text := err.Error()
	return strings.Contains(text, "handshake failed") || strings.Contains(text, "tls: ") ||
		strings.Contains(text, "error reading server preface")
}
