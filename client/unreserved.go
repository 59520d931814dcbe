package client

// This file handles reservations that got no answer in time. The node may have taken the estimate, so the reservation is
// cancelled by its id. A late answer is cancelled too, since it has permits, and the hits that no owner tracks. The real
// cost is settled apart from that.

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An unreserved is the error of a reservation without an answer. It names the client that can settle the real cost.
type unreserved struct {
	error
	client *Client
}

func (u unreserved) Unwrap() error { return u.error }

// cancelLate gives back the reservation and the permits of a check whose caller has stopped waiting. resp may be nil.
func (c *Client) cancelLate(resp *weirv1.CheckResponse) {
	if len(resp.GetReservation()) == 0 {
		c.releaseLate(resp)
		return
	}
	c.life.run(func(ctx context.Context) {
		late := Reservation{Verdict: verdict(resp), client: c, token: resp.GetReservation()}
		late.hold = c.newHold(late.Verdict, nil)
		if turn := resp.GetTurn(); len(turn) > 0 {
			late.token = turn
		}
		if err := late.Cancel(ctx); err != nil {
			c.hidden.undecided(err)
		}
	})
}

// releaseLate gives back the permits of a late answer. Its hits stay taken.
func (c *Client) releaseLate(resp *weirv1.CheckResponse) {
	v := verdict(resp)
	if permits := v.Permits(); len(permits) > 0 {
		c.soon(func(ctx context.Context) error {
			_, err := c.Release(ctx, permits...)
			return err
		})
	}
}

// cancelSoon cancels a reservation by its id, in the background.
func (c *Client) cancelSoon(r Request) {
	r.intent, r.Attributes = withdraw, slices.Clone(r.Attributes)
	c.soon(func(ctx context.Context) error {
		_, err := c.adjustOnce(ctx, "cancel", &r)
		return err
	})
}

// soon makes a call that settles a cost in the background. It logs a failure.
func (c *Client) soon(call func(context.Context) error) {
	if c.owed.Add(1) > maxSettling {
		c.owed.Add(-1)
		c.hidden.undecided(errors.New("client: a cost was not settled: too many others wait for a node"))
		return
	}
	c.life.run(func(ctx context.Context) {
		defer c.owed.Add(-1)
		if err := call(ctx); err != nil {
			c.hidden.undecided(err)
		}
	})
}

// settleUnreserved settles a request that was served without a reservation. It first gets one that takes no hits.
func (c *Client) settleUnreserved(ctx context.Context, r Request, in *weirv1.SettleRequest) error {
	r.Peek, r.intent = true, reserve
	var resp *weirv1.CheckResponse
	err := c.persist(ctx, func(ctx context.Context) error {
		return c.nodes.Do(ctx, "settle", func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			resp, err = weirv1.NewLimiterClient(conn).Check(ctx, r.proto())
			return err
		})
	})
	if err != nil {
		return err
	}
	if in.GetCosts() != nil {
		in.Costs.Reservation = resp.GetReservation()
	} else {
		in.Reservation = resp.GetReservation()
	}
	_, err = c.settle(ctx, in, new(false))
	return err
}
