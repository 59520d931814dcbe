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

// The pauses between two attempts double from firstBackOff to longestBackOff.
const (
	firstBackOff   = 50 * time.Millisecond
	longestBackOff = time.Second
)

// maxInBackground is how many calls may run in the background at once.
const maxInBackground = 20_000

// inBackground runs call in a goroutine of the client. It reports false if the client is closed, or too many others run.
func (c *Client) inBackground(call func(context.Context)) (started bool) {
	started = c.running.Add(1) <= maxInBackground && c.life.run(func(ctx context.Context) {
		defer c.running.Add(-1)
		call(ctx)
	})
	if !started {
		c.running.Add(-1)
	}
	return started
}

// persist calls try until a node has answered, with growing pauses. Each attempt has the client's timeout.
func (c *Client) persist(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, max(repeatTime, c.timeout))
	defer cancel()
	for wait := firstBackOff; ; wait = min(2*wait, longestBackOff) {
		attempt, stop := context.WithTimeout(ctx, c.timeout)
		err := try(attempt)
		stop()
		if !errors.Is(err, ErrNoNode) || c.life.ctx.Err() != nil || pause(ctx, wait/2+rand.N(wait)) != nil {
			return err
		}
	}
}

// adjustOnce sends a report or a refund with an idempotency key.
func (c *Client) adjustOnce(ctx context.Context, op string, r *Request) (v Verdict, _ error) {
	if err := r.malformed(); err != nil {
		return v, fmt.Errorf("%s: %w", op, err)
	}
	err := c.persist(ctx, func(ctx context.Context) error {
		resp, err := c.tryCheck(ctx, op, r.proto())
		if err == nil {
			v = verdict(resp)
		}
		return err
	})
	return v, err
}

// tryCheck makes one attempt of a check that may be repeated unchanged.
func (c *Client) tryCheck(ctx context.Context, op string, in *weirv1.CheckRequest) (resp *weirv1.CheckResponse, _ error) {
	err := c.nodes.Do(ctx, op, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		resp, err = weirv1.NewLimiterClient(conn).Check(ctx, in)
		return err
	})
	return resp, err
}

// settle sends a settlement until a node has answered. sent says whether it may have arrived, before and after the call.
func (c *Client) settle(ctx context.Context, in *weirv1.SettleRequest, sent *bool) (left *weirv1.SettleResponse, _ error) {
	err := c.persist(ctx, func(ctx context.Context) (err error) {
		left, err = c.trySettle(ctx, in, sent)
		return err
	})
	return left, withOutcome(err, *sent)
}

// trySettle makes one attempt of settle.
func (c *Client) trySettle(ctx context.Context, in *weirv1.SettleRequest, sent *bool) (left *weirv1.SettleResponse, _ error) {
	err := c.nodes.DoConnected(ctx, "settle", func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		left, err = weirv1.NewLimiterClient(conn).Settle(ctx, in)
		*sent = *sent || transport.BrokeOff(err)
		return err
	})
	return left, err
}

// withOutcome adds ErrUnknownOutcome to the error of a settlement that may have arrived.
func withOutcome(err error, sent bool) error {
	if err != nil && sent {
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}
