package fastpath

import (
	"errors"
	"io"
)

// maxBody is the most bytes of a plain request's body. Up to this size, net/http too reads the rest of a body that a
// handler has left, and keeps the connection.
const maxBody = 255 << 10

// A body is that of a request. What did not fit into the connection's buffer is read from the connection, so the handler
// decides whether memory is spent on it.
type body struct {
	conn *conn
	// buffered are the next bytes, which have been received.
	buffered []byte
	// left is how many bytes follow them on the connection.
	left int
}

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if len(b.buffered) > 0 {
		n := copy(p, b.buffered)
		b.buffered = b.buffered[n:]
		return n, nil
	}
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.conn.raw.Read(p[:min(len(p), b.left)])
	b.left -= n
	if b.left == 0 {
		b.conn.ctx.begin()
		return n, nil
	}
	if errors.Is(err, io.EOF) {
		b.left, err = 0, io.ErrUnexpectedEOF // the wait for the next request ends the connection
	}
	return n, err
}

// Close does nothing.
func (*body) Close() error { return nil }

// skip reads the rest of the body, and reports whether another request can follow it.
func (b *body) skip() bool {
	if b.left == 0 {
		return true
	}
	_, err := io.Copy(io.Discard, b)
	return err == nil
}
