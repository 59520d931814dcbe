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

// Bounds on the settlements and cancels that a client sends in the background.
const (
	// maxKept is how many are kept until a node responds. Further ones are tried for repeatTime.
	maxKept = 10_000
	// maxSettling is how many may run at once. Further requests wait for one attempt of their own.
	maxSettling = 2 * maxKept
)

// deliver sends a settlement or a cancel in the background, and passes its outcome to end. It repeats send, which uses
// persist, until a node responds or the client is closed. It reports false if it has not started.
func (c *Client) deliver(send func(context.Context) error, end func(error)) (started bool) {
	place := c.owed.Add(1)
	started = place <= maxSettling && c.life.run(func(ctx context.Context) {
		defer c.owed.Add(-1)
		err := send(ctx)
		for errors.Is(err, ErrNoNode) && place <= maxKept && ctx.Err() == nil {
			err = send(ctx)
		}
		end(err)
	})
	if !started {
		c.owed.Add(-1)
	}
	return started
}

// persist calls try until a node has answered, with growing pauses. Each attempt has the client's timeout.
func (c *Client) persist(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, max(repeatTime, c.timeout))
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
