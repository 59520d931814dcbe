package bench

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A rotation makes one worker's calls on one connection, and goes on to the next when a call fails.
type rotation struct {
	conns   []*grpc.ClientConn
	at      int // modulo the number of conns
	open    dialler
	current caller // zero if none is open
}

// connect opens a caller, unless one is open.
func (r *rotation) connect(ctx context.Context, m *measured) (err error) {
	if r.current.call == nil {
		r.current, err = r.open(ctx, r.conns[r.at%len(r.conns)], m)
	}
	return err
}

func (r *rotation) call(ctx context.Context, m *measured) error {
	err := r.connect(ctx, m)
	if err == nil {
		err = r.current.call()
	}
	if err != nil {
		r.close()
		r.at++
	}
	return err
}

func (r *rotation) close() {
	if r.current.close != nil {
		r.current.close()
	}
	r.current = caller{}
}

// unanswered reports whether a call failed because its node is away, starting or overloaded.
func unanswered(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return true
	case codes.Unknown:
		return errors.Is(err, io.EOF) // the node has ended a stream
	default:
		return false
	}
}
