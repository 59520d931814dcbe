package admission

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"runtime"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/certs"
)

// AnswerTimeout is how long a client may take to read an answer. After that its connection is
// closed: gRPC has no other way to free an answer that it has accepted.
const AnswerTimeout = 30 * time.Second

// Listen returns l with a [Client] of the budget for each connection, which [Of] finds. The
// nil Budget returns l as it is.
func (b *Budget) Listen(l net.Listener) net.Listener {
	if b == nil {
		return l
	}
	return listener{l, b}
}

type listener struct {
	net.Listener
	budget *Budget
}

// Accept returns the next connection.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancel(context.Background())
	return &conn{Conn: c, client: l.budget.ClientOf(c), open: ctx, end: end}, nil
}

// ClientOf returns the account of a new connection, which is closed if its client stalls. TLS must lie beneath it.
func (b *Budget) ClientOf(c net.Conn) *Client {
	client := b.Client(func() { _ = c.Close() }) // its server notices
	client.host = noverdict.Host(c)
	if secure, ok := c.(*certs.Conn); ok {
		client.encrypted, client.certificate = true, secure.Certificate()
	}
	return client
}

// Certificate returns the certificate that the client has shown and that was verified in the handshake, nil if there
// is none. It may have expired since. c may be nil.
func (c *Client) Certificate() *x509.Certificate {
	if c == nil {
		return nil
	}
	return c.certificate
}

// Encrypted reports whether the client's connection has TLS. c may be nil.
func (c *Client) Encrypted() bool { return c != nil && c.encrypted }

// NoVerdict records that a check of the client gets no verdict, and why. call names its method or route. c may be nil.
func (c *Client) NoVerdict(call, reason string) {
	if c == nil {
		return
	}
	var domains []string
	if caller := c.caller.Load(); caller.Limited() {
		domains = caller.Scope
	}
	c.budget.Refusals.CallIn(domains, c.host, call, reason)
}

// SetCaller records whose credential the connection has shown last. c may be nil.
func (c *Client) SetCaller(caller *auth.Caller) {
	if c != nil {
		c.caller.Store(caller)
	}
}

// A conn is a connection that returns what its client holds when it is closed.
type conn struct {
	net.Conn
	client *Client
	open   context.Context // ends with Close
	end    context.CancelFunc
	begun  bool // its first bytes were read
}

// All connections that send ahead are together read at intakeRate, in bytes a second.
const (
	intakeRate  = 8 << 20
	intakeBurst = 32 << 10
)

// Read reads from the connection, slowly if the client sends ahead: its streams wait for memory, and it
// has yet to read an answer. gRPC buffers 64 KiB for each stream whether it waits or not, and to fill
// those of a thousand streams at once keeps every processor from other clients.
func (c *conn) Read(b []byte) (int, error) {
	if c.client.taken.Load() >= proof {
		return c.Conn.Read(b)
	}
	n, err := c.Conn.Read(b[:min(len(b), intakeBurst)])
	if !c.begun && n > 0 {
		c.begun = true
		c.client.budget.Refusals.Plaintext(c.Conn, b[:n])
	}
	if n == intakeBurst {
		runtime.Gosched() // more is coming: the streams that were opened so far ask for memory first
	}
	if c.client.waiting.Load() > 0 {
		_ = c.client.budget.intake.WaitN(c.open, n) // if the connection was closed, the next call says so
	}
	return n, err
}

// NetConn returns the connection beneath.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Close closes the connection.
func (c *conn) Close() error {
	c.end()
	c.client.Close()
	return c.Conn.Close()
}

// RemoteAddr returns the address of the client, by which Of finds its account.
func (c *conn) RemoteAddr() net.Addr {
	return addr{c.Conn.RemoteAddr(), c.client, c.Conn.RemoteAddr().String()}
}

type addr struct {
	net.Addr
	client *Client
	text   string
}

// String returns the address without formatting it: the guard asks for it at each call.
func (a addr) String() string { return a.text }

type clientKey struct{}

// ConnContext adds the Client of a connection to the context of its requests: it is the ConnContext
// of an [http.Server] that serves a listener of [Budget.Listen].
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if c, ok := c.(*conn); ok {
		return context.WithValue(ctx, clientKey{}, c.client)
	}
	return ctx
}

// OfHTTP returns the Client of an HTTP request, nil if its listener has no budget.
func OfHTTP(r *http.Request) *Client {
	c, _ := r.Context().Value(clientKey{}).(*Client)
	return c
}

// Of returns the Client of a gRPC call, nil if its listener has no budget.
func Of(ctx context.Context) *Client {
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(addr); ok {
			return a.client
		}
	}
	return nil
}
