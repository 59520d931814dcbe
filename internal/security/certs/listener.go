package certs

import (
	"container/list"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/noverdict"
)

const (
	handshakeTime = 5 * time.Second
	// maxHandshakes bounds the handshakes of a listener at a time. One more ends the oldest, so connections
	// that stay silent keep no client out.
	maxHandshakes = 1024
)

// A Protocol is what clients speak inside TLS.
type Protocol struct {
	name      string
	alpn      []string
	plaintext string // the answer to a client that speaks it without TLS
}

const httpWithoutTLS = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" +
	"this port speaks TLS: use https://, and trust the node's CA\n"

// The protocols of the front ends.
var (
	GRPC = Protocol{"gRPC", []string{"h2"}, httpWithoutTLS}
	HTTP = Protocol{"HTTP", []string{"http/1.1", "http/1.0"}, httpWithoutTLS}
	RESP = Protocol{"RESP", nil, "-ERR this port speaks TLS: use rediss:// or redis-cli --tls\r\n"}
)

// Listen returns a listener for clients whose connections are of type [*Conn], with TLS 1.2 or 1.3. A client may show
// a certificate, which must be valid; that of a node counts as none. Close closes l, and waits for the goroutines that
// run the handshakes.
func (s *Store) Listen(l net.Listener, p Protocol) net.Listener {
	secure := func(raw net.Conn) (net.Conn, error) { return s.serve(raw, p.alpn) }
	h := handshakes{protocol: p, secure: secure, within: handshakeTime, most: maxHandshakes, refusals: s.Refusals}
	return listen(l, h, s.cfg.Logger)
}

// handshakes says how a listener makes TLS connections of those beneath.
type handshakes struct {
	protocol Protocol
	secure   func(raw net.Conn) (net.Conn, error) // runs one handshake
	within   time.Duration
	most     int              // at a time; one more ends the oldest
	refusals *noverdict.Tally // may be nil
}

func listen(l net.Listener, h handshakes, log *slog.Logger) net.Listener {
	t := &listener{
		Listener: l, handshakes: h, log: slog.New(collapse.New(log.Handler())),
		ready: make(chan net.Conn), failed: make(chan error), done: make(chan struct{}),
	}
	t.wg.Go(t.run)
	return t
}

type listener struct {
	net.Listener
	handshakes
	log *slog.Logger

	ready  chan net.Conn
	failed chan error    // errors of the listener beneath; the server decides whether to pause or to stop
	done   chan struct{} // closed by Close
	wg     sync.WaitGroup

	mu      sync.Mutex
	closed  bool      // guarded by mu
	opening list.List // guarded by mu; of net.Conn: those in their handshake, oldest first
}

// Accept returns the next connection whose handshake has succeeded.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case err := <-l.failed:
		return nil, err
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close ends the handshakes. Connections that were accepted stay open.
func (l *listener) Close() error {
	l.mu.Lock()
	if !l.closed {
		l.closed = true
		close(l.done)
	}
	for l.opening.Len() > 0 {
		l.endOldestLocked()
	}
	l.mu.Unlock()
	defer l.wg.Wait()
	return l.Listener.Close()
}

func (l *listener) endOldestLocked() {
	_ = l.opening.Remove(l.opening.Front()).(net.Conn).Close() // its goroutine notices
}

// run begins the handshake of each connection, until Close.
func (l *listener) run() {
	for {
		raw, err := l.Listener.Accept()
		if err == nil {
			l.open(raw)
			continue
		}
		select {
		case l.failed <- err:
		case <-l.done:
			return
		}
	}
}

// open runs the handshake of a connection in a goroutine, and hands it to Accept.
func (l *listener) open(raw net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		_ = raw.Close() // nothing was read from it
		return
	}
	if l.opening.Len() >= l.most {
		l.endOldestLocked()
	}
	place := l.opening.PushBack(raw)
	l.wg.Go(func() {
		opened := &headConn{Conn: raw}
		c, err := l.handshake(opened)
		if err != nil {
			if reason := callerFault(err, opened.head); reason != "" {
				l.refusals.Connection(raw, reason)
			}
			l.refused(raw, err)
		}
		l.mu.Lock()
		l.opening.Remove(place)
		l.mu.Unlock()
		if err != nil {
			_ = raw.Close() // nothing was served
			return
		}
		select {
		case l.ready <- c:
		case <-l.done:
			_ = c.Close() // likewise
		}
	})
}

func (l *listener) handshake(raw net.Conn) (net.Conn, error) {
	if err := raw.SetDeadline(time.Now().Add(l.within)); err != nil {
		return nil, err
	}
	c, err := l.secure(raw)
	if err != nil {
		return nil, err
	}
	_ = raw.SetDeadline(time.Time{}) // if it is closed, the server's first read says so
	return c, nil
}

// serve runs a node's handshake with a client.
func (s *Store) serve(raw net.Conn, alpn []string) (*Conn, error) {
	c := &Conn{store: s}
	c.Conn = tls.Server(raw, &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: alpn, CipherSuites: cipherSuites, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{*s.public.Load()},
		ClientAuth:   tls.RequestClientCert, ClientCAs: s.clientCAs.Load().pool, // only named to the client
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return nil
			}
			if id, _ := IdentityOf(s.cfg.SPIFFE.named(state.PeerCertificates[0])); id.Kind == Node {
				return nil
			}
			err := c.accept(state.PeerCertificates, s.clientCAs, x509.ExtKeyUsageClientAuth)
			if err == nil {
				return nil
			}
			if s.ClientRefused != nil {
				s.ClientRefused()
			}
			return clientCertificateError{err}
		},
	})
	return c.handshake()
}

// cipherSuites are those of TLS 1.2 that HTTP/2 allows: with forward secrecy and authenticated encryption.
var cipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// refused logs a failed handshake, and tells a client without TLS what to do.
func (l *listener) refused(raw net.Conn, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return // a probe of the port, or this node has ended it
	}
	l.log.Info("TLS handshake with a client failed", "server", l.protocol.name, "addr", raw.RemoteAddr().String(), "err", err)
	if Plaintext(err) {
		TurnAway(raw, []byte(l.protocol.plaintext))
	}
}
