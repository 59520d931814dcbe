package transport

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Package client exports and explains these errors.
var (
	ErrNoNode         = errors.New("client: no node answered")
	ErrUnknownOutcome = errors.New("client: the node broke off, and the call is not repeated")
)

// ErrClosed is the error of a call after the client's life has ended.
var ErrClosed = status.Error(codes.Canceled, "the client is closed")

// noAnswer is an ErrNoNode that says what happened at each address.
type noAnswer struct {
	op       string
	attempts []error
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

func (e *noAnswer) Unwrap() []error { return e.attempts }

// Attempts returns the error at each address of a call that no node answered. It returns nil for other errors.
func Attempts(err error) []error {
	if none, ok := errors.AsType[*noAnswer](err); ok {
		return none.attempts
	}
	return nil
}

// do has one node answer call. Nodes are tried in their order, beginning with the one whose
// turn it is or its detour, each once; those that keep silent are passed over. Of the calls that a node refuses for
// overload, only the one that starts its pause goes on to another node.
func (c *Client) do(ctx context.Context, op string, call nodeCall) error {
	return c.doAt(ctx, op, nil, call)
}

// A nodeCall is one attempt of a call. last is set if no other node is left.
type nodeCall func(ctx context.Context, n *node, last bool) error

// doAt is do that tries the owner of a key before all others, unless that is nil.
func (c *Client) doAt(ctx context.Context, op string, owner *node, call nodeCall) error {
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
	if owner == nil || owner == nodes[first] {
		err = c.tryInOrder(ctx, op, nodes, first, nil, call)
	} else {
		var room [16]*node
		err = c.tryInOrder(ctx, op, ownerFirst(room[:0], owner, nodes, first), 0, owner, call)
	}
	if err == nil {
		return nil
	}
	// A client hears only from the node that it uses, so a rolling update may have replaced all others unnoticed.
	if triedAll := len(Attempts(err)) == len(nodes); triedAll && ctx.Err() == nil {
		if added := c.pool.awaitAdded(ctx, nodes); len(added) > 0 {
			return c.tryInOrder(ctx, op, added, 0, nil, call)
		}
	}
	return err
}

// tryInOrder tries nodes from the place first on. hinted is the node that only a hint has put first, or nil.
func (c *Client) tryInOrder(ctx context.Context, op string, nodes []*node, first int, hinted *node, call nodeCall) error {
	failed := &noAnswer{op: op}
	for i := range nodes {
		n := nodes[(first+i)%len(nodes)]
		if n.silent.Load() {
			c.pool.observe(n, errSilent)
			failed.attempts = append(failed.attempts, c.nodeError(n.addr, errSilent))
			continue
		}
		if !n.awaitPause(ctx) {
			failed.attempts = append(failed.attempts, c.nodeError(n.addr, errPaused))
			continue
		}
		err := call(ctx, n, i == len(nodes)-1)
		c.pool.observe(n, err)
		code := status.Code(err)
		if blamesNode(code) {
			n.suspendHints()
		}
		switch {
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
			return fmt.Errorf("%s: %w", op, c.nodeError(n.addr, err))
		case errors.Is(ctx.Err(), context.Canceled):
			return fmt.Errorf("%s: %w", op, c.nodeError(n.addr, ctx.Err()))
		case Overloaded(err):
			failed.attempts = append(failed.attempts, c.nodeError(n.addr, err))
			if startedPause := n.backOff(); !startedPause && n != hinted {
				return failed
			}
		case code == codes.Unavailable || code == codes.DeadlineExceeded:
			failed.attempts = append(failed.attempts, c.nodeError(n.addr, err))
			if code == codes.DeadlineExceeded {
				// The time is over. A node that is slow must not cost the next call its time
				// too.
				c.pool.prefer(nodes[(first+i+1)%len(nodes)])
				return failed
			}
		default:
			if Refuses(code) {
				n.refused(ctx)
			}
			nodeIsWell := Refuses(code) || code == codes.InvalidArgument
			if nodeIsWell && i > 0 {
				c.pool.prefer(n)
			}
			return fmt.Errorf("%s: %w", op, c.nodeError(n.addr, err))
		}
	}
	c.pool.refresh() // the names may have other addresses by now
	return failed
}

// blamesNode reports whether another node might have answered a call that has ended with a code.
func blamesNode(code codes.Code) bool {
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.Internal || code == codes.Unauthenticated
}

// errSilent is the error at a node that was passed over.
var errSilent = status.Error(codes.Unavailable, "skipped: it did not respond earlier, and does not respond to probes")

// A Call is a unary call on the connection to one node.
type Call func(context.Context, *grpc.ClientConn) error

// Do has one node answer a call that may be repeated at the next. op names the call in errors.
func (c *Client) Do(ctx context.Context, op string, call Call) error {
	return c.do(ctx, op, func(ctx context.Context, n *node, last bool) error {
		if !last {
			if err := n.connect(ctx); err != nil {
				return err
			}
		}
		return call(ctx, n.conn)
	})
}

// DoAtOthers makes a call at each node but the one with the connection asked, in turn, while again reports true. Each
// attempt has the client's timeout. It skips nodes that are silent or overloaded, and changes no preference.
func (c *Client) DoAtOthers(ctx context.Context, asked *grpc.ClientConn, call func(context.Context, *grpc.ClientConn) (again bool)) {
	for _, n := range *c.pool.list.Load() {
		attempt, cancel := context.WithTimeout(ctx, c.timeout)
		skipped := n.conn == asked || n.silent.Load() || !n.awaitPause(attempt)
		again := skipped || call(attempt, n.conn)
		cancel()
		if !again {
			return
		}
	}
}

// DoConnected is Do that makes the call only at nodes that are connected.
func (c *Client) DoConnected(ctx context.Context, op string, call Call) error {
	return c.do(ctx, op, func(ctx context.Context, n *node, _ bool) error {
		if err := n.ready(ctx); err != nil {
			return err
		}
		return call(ctx, n.conn)
	})
}

// Once is DoConnected for a call that must not have its effect twice.
func (c *Client) Once(ctx context.Context, op string, call Call) error {
	return c.DoConnected(ctx, op, func(ctx context.Context, conn *grpc.ClientConn) error { return unrepeated(call(ctx, conn)) })
}

// unrepeated adds ErrUnknownOutcome to the error of a call that was sent, unless the error says
// that the call had no effect. do asks no other node then.
func unrepeated(err error) error {
	if BrokeOff(err) {
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}

// BrokeOff reports whether a call that was sent may have had its effect although it ended with err.
func BrokeOff(err error) bool {
	code := status.Code(err)
	return (code == codes.Unavailable && !Overloaded(err)) || code == codes.DeadlineExceeded || code == codes.Canceled
}
