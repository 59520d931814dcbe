package client

// This file handles reservations that got no answer in time. The node may have taken the estimate, so the reservation is
// cancelled by its id. A late answer is cancelled too, since it has permits, and the hits that no owner tracks. The real
// cost is settled apart from that.

import (
	"context"
	"errors"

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
	cancel := &weirv1.SettleRequest{Reservation: resp.GetReservation()}
	if turn := resp.GetTurn(); len(turn) > 0 {
		cancel.Reservation = turn
	}
	c.deliverSoon(nil, cancel)
}

// releaseLate gives back the permits of a late answer. Its hits stay taken.
func (c *Client) releaseLate(resp *weirv1.CheckResponse) {
	v := verdict(resp)
	if permits := v.Permits(); len(permits) > 0 {
		c.soon(func(ctx context.Context) { // it is not repeated, since permits expire
			if _, err := c.Release(ctx, permits...); err != nil {
				c.hidden.undecided(err)
			}
		})
	}
}

// cancelSoon cancels a reservation by its id, in the background.
func (c *Client) cancelSoon(r Request) {
	r.intent = withdraw
	c.deliverSoon(r.proto(), nil)
}

// deliverSoon delivers the messages of [newDelivery], and logs a failure. It does not block, so the reader of a stream may
// call it.
func (c *Client) deliverSoon(check *weirv1.CheckRequest, settle *weirv1.SettleRequest) {
	d, err := newDelivery(check, settle)
	if err != nil {
		c.hidden.undecided(err)
		return
	}
	d.fail = c.hidden.undecided
	c.soon(func(context.Context) { c.deliver(context.Background(), d) })
}

// soon is inBackground that logs if the call cannot start.
func (c *Client) soon(call func(context.Context)) {
	started := c.inBackground(call)
	if !started && c.life.ctx.Err() == nil {
		c.hidden.undecided(errors.New("client: a cost was not settled: too many others wait for a node"))
	}
}

// emptyReservation returns a reservation of a request that takes no hits. A request that was served without a reservation
// is settled against that one.
func emptyReservation(r Request) *weirv1.CheckRequest {
	r.Peek, r.intent = true, reserve
	return r.proto()
}
