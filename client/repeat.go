package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/client/internal/transport"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// repeatTime is for how long a call that can be repeated is tried, unless its context ends earlier. It covers the
// time that a cluster needs to replace an owner that has crashed.
const repeatTime = 15 * time.Second

// longRepeatTime replaces repeatTime for the settlement of MiddlewareOptions.Costs, whose estimate may be far too high.
const longRepeatTime = time.Hour

// repeatTimeKey is the key of a duration in a context. It replaces repeatTime.
type repeatTimeKey struct{}

// persist calls try until a node has answered, with growing pauses. Each attempt has the client's timeout.
func (c *Client) persist(ctx context.Context, try func(context.Context) error) error {
	longer, _ := ctx.Value(repeatTimeKey{}).(time.Duration)
	ctx, cancel := context.WithTimeout(ctx, max(repeatTime, longer, c.timeout))
	defer cancel()
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		attempt, stop := context.WithTimeout(ctx, c.timeout)
		err := try(attempt)
		stop()
		if !errors.Is(err, ErrNoNode) || c.life.ctx.Err() != nil || pause(ctx, wait/2+rand.N(wait)) != nil {
			return err
		}
	}
}

// adjustOnce sends a report or a refund with an idempotency key, or cancels a reservation by its id.
func (c *Client) adjustOnce(ctx context.Context, op string, r *Request) (v Verdict, _ error) {
	if err := r.malformed(); err != nil {
		return v, fmt.Errorf("%s: %w", op, err)
	}
	err := c.persist(ctx, func(ctx context.Context) error {
		return c.nodes.Do(ctx, op, func(ctx context.Context, conn *grpc.ClientConn) error {
			resp, err := weirv1.NewLimiterClient(conn).Check(ctx, r.proto())
			if err == nil {
				v = verdict(resp)
			}
			return err
		})
	})
	return v, err
}

// settle sends a settlement until a node has answered. Once it may have arrived, it goes in a form that nodes refuse if
// they could apply it twice. sent says whether it may have, before and after the call.
func (c *Client) settle(ctx context.Context, first *weirv1.SettleRequest, sent *bool) (left *weirv1.SettleResponse, _ error) {
	again := &weirv1.SettleRequest{Repeat: first.GetCosts()}
	if again.Repeat == nil {
		again.Repeat = &weirv1.SettleCosts{Reservation: first.GetReservation(), Hits: map[string]uint32{"": first.GetHits()}}
	}
	err := c.persist(ctx, func(ctx context.Context) error {
		return c.nodes.DoConnected(ctx, "settle", func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			in := first
			if *sent {
				in = again
			}
			left, err = weirv1.NewLimiterClient(conn).Settle(ctx, in)
			*sent = *sent || transport.BrokeOff(err)
			return err
		})
	})
	if err != nil && *sent {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return left, err
}
