package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrNoNode is wrapped by the error of a call that no node answered by its deadline:
// none could be reached, those reached were starting or overloaded, or one kept
// silent. Whether the request was counted is not known; it is safe to ask again.
var ErrNoNode = errors.New("client: no node answered")

// ErrUnknownOutcome is wrapped by the error of a call that must not be made twice, as
// [Client.Refund], if the node broke off before it answered: the call may have had its
// effect. Hits that it took may then stay taken.
var ErrUnknownOutcome = errors.New("client: the node broke off, and the call is not repeated")

// A NodeError is the error of a call at one address.
type NodeError struct {
	Addr string // as it was given to [Dial]
	Err  error  // carries a gRPC status, unless the caller cancelled the call
}

// Error returns the address and what happened there.
func (e *NodeError) Error() string { return e.Addr + ": " + e.Err.Error() }

// Unwrap returns Err.
func (e *NodeError) Unwrap() error { return e.Err }

// noAnswer is an ErrNoNode that says what happened at each address.
type noAnswer struct {
	op       string
	attempts []*NodeError
}

func (e *noAnswer) Error() string {
	var b strings.Builder
	b.WriteString(ErrNoNode.Error())
	b.WriteString(": ")
	b.WriteString(e.op)
	for i, err := range e.attempts {
		b.WriteString([]string{": ", "; "}[min(i, 1)])
		b.WriteString(err.Error())
	}
	return b.String()
}

func (e *noAnswer) Is(target error) bool { return target == ErrNoNode }

func (e *noAnswer) Unwrap() []error {
	errs := make([]error, len(e.attempts))
	for i, err := range e.attempts {
		errs[i] = err
	}
	return errs
}

// NodeErrors returns what happened at each address that a failed call tried, in the order
// of the attempts. It is empty for an error that no node had a part in.
func NodeErrors(err error) []*NodeError {
	if none, ok := errors.AsType[*noAnswer](err); ok {
		return none.attempts
	}
	if one, ok := errors.AsType[*NodeError](err); ok {
		return []*NodeError{one}
	}
	return nil
}

// do has one node answer call. Nodes are tried in their order, beginning with the one whose
// turn it is or its detour, each once; those that keep silent are passed over. Of the calls that a node refuses for
// overload, only the one that starts its pause goes on to another node.
func (c *Client) do(ctx context.Context, op string, call func(ctx context.Context, n *node, last bool) error) error {
	if _, ok := ctx.Deadline(); !ok {
		bounded, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		ctx = bounded
	}
	nodes, err := c.pool.nodes(ctx)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrNoNode, op, err)
	}
	first := unpaused(nodes, around(nodes, c.pool.turn(nodes)))
	failed := &noAnswer{op: op}
	for i := range nodes {
		n := nodes[(first+i)%len(nodes)]
		if n.silent.Load() {
			failed.attempts = append(failed.attempts, &NodeError{n.addr, errSilent})
			continue
		}
		if !n.awaitPause(ctx) {
			failed.attempts = append(failed.attempts, &NodeError{n.addr, errPaused})
			continue
		}
		err := call(ctx, n, i == len(nodes)-1)
		switch code := status.Code(err); {
		case err == nil:
			if i > 0 {
				c.pool.prefer(n)
			}
			return nil
		case errors.Is(err, ErrUnknownOutcome):
			if errors.Is(ctx.Err(), context.Canceled) {
				err = fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
			} else {
				c.pool.prefer(nodes[(first+i+1)%len(nodes)]) // the next call must not fail here too
			}
			return fmt.Errorf("%s: %w", op, &NodeError{n.addr, err})
		case errors.Is(ctx.Err(), context.Canceled):
			return fmt.Errorf("%s: %w", op, &NodeError{n.addr, ctx.Err()})
		case overloaded(err):
			failed.attempts = append(failed.attempts, &NodeError{n.addr, err})
			if !n.backOff() {
				return failed
			}
		case code == codes.Unavailable || code == codes.DeadlineExceeded:
			failed.attempts = append(failed.attempts, &NodeError{n.addr, err})
			if code == codes.DeadlineExceeded {
				// The time is over. A node that is slow must not cost the next call its time
				// too.
				c.pool.prefer(nodes[(first+i+1)%len(nodes)])
				return failed
			}
		default:
			if refuses(code) {
				n.refused(ctx)
			}
			nodeIsWell := refuses(code) || code == codes.InvalidArgument
			if nodeIsWell && i > 0 {
				c.pool.prefer(n)
			}
			return fmt.Errorf("%s: %w", op, &NodeError{n.addr, err})
		}
	}
	c.pool.refresh() // the names may have other addresses by now
	return failed
}

// errSilent is the error at a node that was passed over.
var errSilent = status.Error(codes.Unavailable, "passed over: it did not answer before, and does not answer probes")

// unary makes a call of do of one that uses a connection.
func unary(call func(context.Context, *grpc.ClientConn) error) func(context.Context, *node, bool) error {
	return func(ctx context.Context, n *node, last bool) error {
		if !last {
			if err := n.connect(ctx); err != nil {
				return err
			}
		}
		return call(ctx, n.conn)
	}
}

// once has one node answer call, which is never repeated: for what must not happen twice. It
// goes to the first node that is connected.
func (c *Client) once(ctx context.Context, op string, call func(context.Context, *grpc.ClientConn) error) error {
	return c.do(ctx, op, func(ctx context.Context, n *node, _ bool) error {
		if err := n.ready(ctx); err != nil {
			return err
		}
		return unrepeated(call(ctx, n.conn))
	})
}

// unrepeated adds ErrUnknownOutcome to the error of a call that was sent, unless the error says
// that the call had no effect. do asks no other node then.
func unrepeated(err error) error {
	if brokeOff(err) {
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}

// brokeOff reports whether a call that was sent may have had its effect although it ended with err.
func brokeOff(err error) bool {
	code := status.Code(err)
	return (code == codes.Unavailable && !overloaded(err)) || code == codes.DeadlineExceeded || code == codes.Canceled
}
