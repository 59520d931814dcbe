package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
)

// Bounds of a site's handshakes. They are wider than a node's, since its clients are many and far away.
const (
	siteHandshakeTime = 10 * time.Second
	maxSiteHandshakes = 4096
)

var web = Protocol{"proxy", []string{"h2", "http/1.1", "http/1.0"},
	"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" +
		"this port speaks TLS: use https://\n"}

// A Site holds the certificate of a public server. Any authority may have issued it, and clients show none.
type Site struct {
	store  *Store // has one source, and no authorities
	source *source
}

// OpenSite reads a certificate with its chain, and its key. Its errors name the flag of the file at fault.
func OpenSite(files Files, c clock.Clock, log *slog.Logger) (*Site, error) {
	s := &Store{
		cfg:     Config{Public: files, Clock: c, Logger: log},
		nodeCAs: new(atomic.Pointer[anchors]), public: new(atomic.Pointer[tls.Certificate]),
	}
	pair := s.publicPair()
	if err := pair.open(); err != nil {
		return nil, err
	}
	s.sources = []*source{pair}
	return &Site{s, pair}, nil
}

// Follow puts changes of the files in force until ctx ends. It must be called at most once.
func (s *Site) Follow(ctx context.Context) { s.store.Follow(ctx) }

// NotAfter returns when the first certificate of the chain in use expires.
func (s *Site) NotAfter() time.Time { return s.source.notAfter() }

// Stale reports whether the files cannot be used, so that an earlier certificate is shown.
func (s *Site) Stale() bool { return s.source.stale.Load() }

// Listen returns a listener with TLS 1.2 or 1.3. Its connections are of type [*tls.Conn], as package http needs them
// for HTTP/2. It calls failed for each handshake that fails. Close closes l, and waits for the handshakes.
func (s *Site) Listen(l net.Listener, failed func()) net.Listener {
	config := &tls.Config{ // one for all connections, since it holds the keys by which sessions are resumed
		MinVersion: tls.VersionTLS12, NextProtos: web.alpn, CipherSuites: cipherSuites,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.store.public.Load(), nil },
	}
	secure := func(raw net.Conn) (net.Conn, error) {
		c := tls.Server(raw, config)
		err := c.Handshake()
		if err != nil && !errors.Is(err, io.EOF) { // EOF is a probe of the port
			failed()
		}
		return c, err
	}
	h := handshakes{protocol: web, secure: secure, within: siteHandshakeTime, most: maxSiteHandshakes}
	return listen(l, h, s.store.cfg.Logger)
}
