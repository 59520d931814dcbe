package client

// This file handles reservations that got no answer in time. The node may have taken the estimate, so the reservation is
// cancelled by its id. A late answer is cancelled too, since it has permits, and the hits that no owner tracks. The real
// cost is settled apart from that.

import (
	"context"
	"errors"
	"slices"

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
	c.releaseLate(resp)
	if len(resp.GetReservation()) == 0 {
		return
	}
	late := Reservation{client: c, token: resp.GetReservation()}
	if turn := resp.GetTurn(); len(turn) > 0 {
		late.token = turn
	}
	c.soon(late.Cancel)
}

// releaseLate gives back the permits of a late answer. Its hits stay taken.
func (c *Client) releaseLate(resp *weirv1.CheckResponse) {
	v := verdict(resp)
	if permits := v.Permits(); len(permits) > 0 {
		c.soon(func(ctx context.Context) error {
			if _, err := c.Release(ctx, permits...); err != nil {
				c.hidden.undecided(err)
			}
			return nil // it is not repeated, since permits expire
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

// soon is deliver for a call whose failure is logged.
func (c *Client) soon(call func(context.Context) error) {
	logFailure := func(err error) {
		if err != nil {
			c.hidden.undecided(err)
		}
	}
	started := c.deliver(call, logFailure)
	if !started && c.life.ctx.Err() == nil {
		logFailure(errors.New("client: a cost was not settled: too many others wait for a node"))
	}
}

// unreservedSettlement returns a function that settles a request that was served without a reservation. It first gets
// one that takes no hits. It may be called again after an error.
func (c *Client) unreservedSettlement(r Request, in *weirv1.SettleRequest) func(context.Context) error {
	r.Peek, r.intent = true, reserve
	token := &in.Reservation
	if in.GetCosts() != nil {
		token = &in.Costs.Reservation
	}
	var reserved *Reservation
	return func(ctx context.Context) error {
		if reserved == nil {
			v, err := c.adjustOnce(ctx, "settle", &r)
			if err != nil {
				return err
			}
			*token, reserved = v.reservation, &Reservation{client: c, token: v.reservation}
		}
		return reserved.settle(ctx, in)
	}
}
