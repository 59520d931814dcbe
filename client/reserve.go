package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ErrSettled is returned by Commit or Cancel of a [Reservation] that is settled, or is being settled.
var ErrSettled = errors.New("client: the reservation is settled")

// Report counts hits that have happened, whether or not there is room; it is never denied.
// The part above a limit is debt, which delays later requests. It is for costs that are known
// only afterwards. With an IdempotencyKey it is tried for up to 15 s. Without one, the error wraps
// [ErrUnknownOutcome] if the node breaks off. It leaves concurrency limits alone, and is an error if no others apply.
func (c *Client) Report(ctx context.Context, r Request) (Verdict, error) {
	r.intent = report
	if r.IdempotencyKey != "" {
		return c.adjustOnce(ctx, "report", &r)
	}
	return c.Check(ctx, r)
}

// Refund gives hits back, at most those that count now. With an IdempotencyKey it is tried for up to 15 s.
// Without one, the error wraps [ErrUnknownOutcome] if the node breaks off. It leaves
// concurrency limits alone, whose permits [Client.Release] takes.
func (c *Client) Refund(ctx context.Context, r Request) (Verdict, error) {
	r.intent = refund
	if r.IdempotencyKey != "" {
		return c.adjustOnce(ctx, "refund", &r)
	}
	if err := r.malformed(); err != nil {
		return Verdict{}, fmt.Errorf("refund: %w", err)
	}
	var resp *weirv1.CheckResponse
	err := c.nodes.Once(ctx, "refund", func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		resp, err = weirv1.NewLimiterClient(conn).Check(ctx, r.proto())
		return err
	})
	if err != nil {
		return Verdict{}, err
	}
	return verdict(resp), nil
}

// ResetLimit clears what a key has used of a [Limit], as after a correct login. It leaves concurrency limits alone.
func (c *Client) ResetLimit(ctx context.Context, domain string, limit Limit) error {
	r := Request{Domain: domain, Limit: &limit, Hits: math.MaxUint32}
	c.memory.forget(&r)
	if c.fallback != nil {
		r.intent = refund
		c.fallback.Check([]*weirv1.CheckRequest{r.proto()}, false)
	}
	_, err := c.Refund(ctx, r)
	return err
}

// A Reservation is hits that were taken for a cost that is not known yet. Settle it once, by
// [Reservation.Commit] or [Reservation.Cancel]; one that is not settled stays taken whole.
type Reservation struct {
	Verdict Verdict // that allowed it

	client  *Client
	token   []byte
	hold    *Hold // of its places in concurrency limits
	settled atomic.Bool
	sent    bool // a settlement may have arrived; guarded by settled
	left    atomic.Pointer[weirv1.SettleResponse]
	// owed is the request if it was allowed because no node answered. Its cost is then settled in the background.
	owed *Request
}

// Reserve takes the hits of a request, as many as it may cost. The error wraps [ErrDenied] if
// there is no room. It is never made twice: if the node breaks off, the error wraps
// [ErrUnknownOutcome], and the client cancels the reservation in the background.
// Places in concurrency limits are held and renewed until the reservation is settled.
//
//	r, err := c.Reserve(ctx, client.Request{Domain: "llm", Attributes: …, Hits: 4000})
//	if err != nil {
//		return err
//	}
//	tokens, err := generate(prompt)
//	if err != nil {
//		return errors.Join(err, r.Cancel(ctx))
//	}
//	return r.Commit(ctx, tokens)
func (c *Client) Reserve(ctx context.Context, r Request) (*Reservation, error) {
	r.intent = reserve
	v, err := c.Check(ctx, r)
	if err != nil {
		return nil, err
	}
	if !v.Allowed {
		return nil, &DeniedError{Verdict: v}
	}
	reserved := &Reservation{Verdict: v, client: c, token: v.reservation}
	if v.DegradedReason == reasonNoAnswer && !v.Local {
		r.Attributes = slices.Clone(r.Attributes)
		reserved.owed = &r
	}
	reserved.hold = c.newHold(v, c.keep(&v, nil))
	return reserved, nil
}

// Commit makes the cost what it was. Less than was reserved goes back where it was taken,
// unless that window has ended; more is counted as [Client.Report] does. It is tried for up to 15 s,
// and has its effect only once. After an error it may be called again; the error wraps [ErrUnknownOutcome] if the
// settlement may have arrived.
// If the limits count different costs, it is an error: use [Reservation.CommitCosts] then.
func (r *Reservation) Commit(ctx context.Context, hits uint32) error {
	return r.settle(ctx, &weirv1.SettleRequest{Reservation: r.token, Hits: hits})
}

// CommitCosts is Commit with a number for each cost, by the name of the attribute that holds it. The name ""
// stands for the request's Hits. A cost that is not named stays as it was reserved.
func (r *Reservation) CommitCosts(ctx context.Context, costs map[string]uint32) error {
	return r.settle(ctx, &weirv1.SettleRequest{Costs: &weirv1.SettleCosts{Reservation: r.token, Hits: maps.Clone(costs)}})
}

// settle sends a settlement, and gives places in concurrency limits back whatever becomes of it.
func (r *Reservation) settle(ctx context.Context, in *weirv1.SettleRequest) error {
	if !r.settled.CompareAndSwap(false, true) {
		return ErrSettled
	}
	if a := r.Verdict.admission; a != nil {
		r.client.settleLocally(a, in)
		return r.hold.release()
	}
	cancels := in.GetCosts() == nil && in.GetHits() == 0
	if r.owed != nil && !cancels {
		r.client.deliverSoon(emptyReservation(*r.owed), in)
	}
	if len(r.token) == 0 { // nothing was taken: no policy, or no node answered
		return nil
	}
	left, err := r.client.settle(ctx, in, &r.sent)
	r.left.Store(left)
	r.settled.Store(err == nil)
	if len(r.Verdict.Permits()) > 0 {
		err = errors.Join(err, r.hold.release())
	}
	return err
}

// Left returns the limits of the reservation as its settlement has left them, or nil before that.
func (r *Reservation) Left() (limits []LimitStatus) {
	for _, l := range r.left.Load().GetLimits() {
		limits = append(limits, LimitStatus{
			Allowed: true, Policy: l.GetPolicy(), LimitName: l.GetLimitName(), Limit: l.GetLimit(), Remaining: l.GetRemaining(),
			Reset: time.Duration(l.GetReset_() * float64(time.Second)), Degraded: l.GetDegraded(),
		})
	}
	return limits
}

// Cancel gives the estimate back. A limit with a fixed cost keeps its hits.
func (r *Reservation) Cancel(ctx context.Context) error { return r.Commit(ctx, 0) }

// A Hold is places taken in concurrency limits. They are renewed until they are released.
type Hold struct {
	Verdict Verdict // that allowed it

	client   *Client
	kept     *renewal
	released atomic.Bool
}

// Acquire takes places in the concurrency limits that apply to a request. The error wraps
// [ErrDenied] if there is none: a place comes free when its holder releases it, which no
// verdict can foresee. [Client.WaitAcquire] waits for that.
//
//	h, err := c.Acquire(ctx, client.Request{Domain: "reports", Attributes: …})
//	if err != nil {
//		return err
//	}
//	defer h.Release()
func (c *Client) Acquire(ctx context.Context, r Request) (*Hold, error) {
	v, err := c.Check(ctx, r)
	if err != nil {
		return nil, err
	}
	if !v.Allowed {
		return nil, &DeniedError{Verdict: v}
	}
	kept := c.keep(&v, nil)
	if err := sleepTurn(ctx, &v); err != nil {
		kept.stop()
		c.giveBack(ctx, r, &v)
		return nil, err
	}
	return c.newHold(v, kept), nil
}

// Release gives the places back, also after the context of Acquire has ended; a second call
// does nothing. If no node answers, the places free themselves after the limits' ttl.
func (h *Hold) Release() error {
	if !h.released.CompareAndSwap(false, true) {
		return nil
	}
	return h.release()
}

func (h *Hold) release() error {
	h.kept.stop()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	_, err := h.client.Release(ctx, h.Verdict.Permits()...)
	return err
}
