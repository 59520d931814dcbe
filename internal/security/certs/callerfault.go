package certs

import (
	"bytes"
	"errors"
	"net"
	"slices"
)

// headBytes is how much is kept of a connection's start, which is enough for the method and path of a check.
const headBytes = 32

// A headConn keeps the first bytes that were read from a connection.
type headConn struct {
	net.Conn
	head []byte
}

// Read implements [net.Conn].
func (c *headConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.head == nil && n > 0 {
		c.head = bytes.Clone(b[:min(n, headBytes)])
	}
	return n, err
}

// NetConn returns the connection beneath.
func (c *headConn) NetConn() net.Conn { return c.Conn }

// A clientCertificateError is why a client's certificate was refused.
type clientCertificateError struct{ error }

// Unwrap returns the reason.
func (e clientCertificateError) Unwrap() error { return e.error }

// checkStarts are how the callers of checks begin without TLS: by gRPC, HTTP and the Redis protocol.
var checkStarts = []string{"PRI * HTTP/2", "POST /v1/", "POST /json", "GET /v1/decide", "HEAD /v1/decide", "*"}

// callerFault says why the handshake of a caller has failed. It returns "" if the connection looks like that of a port scan
// or a health check, which hang up, offer old versions, or ask for other paths.
func callerFault(err error, head []byte) string {
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case op != nil && (op.Op == "remote error" || op.Err.Error() == "tls: bad record MAC"): // an alert, which OpenSSL does not encrypt
		return "the caller refuses this node's certificate: " + err.Error()
	case errors.As(err, new(clientCertificateError)):
		return "the caller's certificate is refused: " + err.Error()
	case Plaintext(err) && isCheckStart(head):
		return "the caller does not use TLS, and this listener needs it"
	}
	return ""
}

func isCheckStart(head []byte) bool {
	isPing := bytes.Contains(bytes.ToUpper(head), []byte("PING"))
	return !isPing && slices.ContainsFunc(checkStarts, func(start string) bool { return bytes.HasPrefix(head, []byte(start)) })
}
