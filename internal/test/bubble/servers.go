package bubble

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"

	"github.com/weir-io/weir/internal/base/netstack"
)

// DialTLS is [tls.Dial] that also works inside a bubble. A configuration without a server name gets the host of addr.
func DialTLS(ctx context.Context, addr string, config *tls.Config) (*tls.Conn, error) {
	raw, err := netstack.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr) // Dial has accepted the address
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return conn, nil
}

// NewServer is [httptest.NewServer] that also works inside a bubble.
func NewServer(h http.Handler) *httptest.Server {
	s := NewUnstartedServer(h)
	s.Start()
	s.Client().Transport.(*http.Transport).DialContext = netstack.Dialer()
	return s
}

// NewUnstartedServer is [httptest.NewUnstartedServer] that also works inside a bubble. Its method Client does not.
func NewUnstartedServer(h http.Handler) *httptest.Server {
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	return &httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
}
