package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/client/internal/transport"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ErrDenied is wrapped by the errors of calls that promise more than a verdict, as
// [Client.Wait] and [Client.Reserve], if the request was denied. [DeniedError] has the verdict.
var ErrDenied = errors.New("client: denied")

// A DeniedError says by which limit a request was denied.
type DeniedError struct {
	Verdict Verdict
	Why     string // if there is more to say, as that a deadline would pass
}

// Error names the limit and when it has room again.
func (e *DeniedError) Error() string { return "client: " + e.text() }

func (e *DeniedError) text() string {
	text := "denied"
	if e.Verdict.Policy != "" {
		text += fmt.Sprintf(" by limit %q of policy %q", e.Verdict.LimitName, e.Verdict.Policy)
	}
	switch {
	case e.Why != "":
		return text + ": " + e.Why
	case e.Verdict.RetryAfter == Never:
		return text + ": the hits can never be allowed"
	case e.Verdict.RetryAfter > 0:
		return text + fmt.Sprintf(": again in %v", e.Verdict.RetryAfter)
	}
	return text
}

// Is reports whether target is [ErrDenied].
func (e *DeniedError) Is(target error) bool { return target == ErrDenied }

const (
	// leastPause lies between two attempts of a Wait: verdicts of a policy that denies for another
	// reason than its count have no time to wait for.
	leastPause = 10 * time.Millisecond
	// longestPoll lies at most between two attempts to get a permit, whose release no verdict can predict.
	longestPoll = 160 * time.Millisecond
	// longestTurn is how far ahead nodes book a turn.
	longestTurn = 10 * time.Minute
	// latestStart is how long after its time a turn is still used if a call had to be repeated. Otherwise all turns
	// of an outage would begin together at its end.
	latestStart = 250 * time.Millisecond
)

// Wait returns when it is the request's turn, and has taken its hits then. The token and leaky buckets of one policy
// book the turn, so callers in all processes are served in their order. If other limits deny, Wait sleeps until there
// should be room and asks again. It also waits while the key is paused: see [Client.Pause]. The context bounds the
// whole wait, and a turn that it cuts short is given back. If the node's answer is on its way then, that happens in
// the background, unless the client is closed first. Each call to a node is bounded as [Client.Check] is.
//
// The error wraps [ErrDenied] at once, without a sleep, if the hits never fit or if the context's deadline would
// pass before they do. It wraps [ErrNoNode] if no node answers, whatever [WithNoAnswer] says. Once it has had a
// verdict, it first repeats a failed call for up to 15 s. For concurrency limits, use [Client.WaitAcquire].
func (c *Client) Wait(ctx context.Context, r Request) (Verdict, error) {
	v, kept, err := c.wait(ctx, r)
	kept.stop()
	return v, err
}

// WaitAcquire is [Client.Acquire] that waits as [Client.Wait] does. It gets a permit within 0.2 s of its release,
// unless another caller does. Those who wait for permits are served in no particular order.
func (c *Client) WaitAcquire(ctx context.Context, r Request) (*Hold, error) {
	v, kept, err := c.wait(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.newHold(v, kept), nil
}

// WaitReserve is [Client.Reserve] that waits as [Client.Wait] does.
func (c *Client) WaitReserve(ctx context.Context, r Request) (*Reservation, error) {
	r.intent = reserve
	v, kept, err := c.wait(ctx, r)
	if err != nil {
		return nil, err
	}
	return &Reservation{Verdict: v, client: c, token: v.reservation, hold: c.newHold(v, kept)}, nil
}

// wait returns the verdict that allows a request once its turn has come, and the renewal of its permits.
func (c *Client) wait(ctx context.Context, r Request) (Verdict, *renewal, error) {
	if err := r.malformed(); err != nil {
		return Verdict{}, nil, fmt.Errorf("wait: %w", err)
	}
	var v Verdict
	book := func() (err error) {
		v, err = c.book(ctx, r)
		return err
	}
	for poll, first := leastPause, true; ; poll, first = min(2*poll, longestPoll), false {
		var err error
		if first {
			err = book()
		} else {
			_, err = c.repeatInWait(ctx, book)
		}
		if err != nil {
			return Verdict{}, nil, err
		}
		if !v.Allowed {
			if err := sleepDenial(ctx, &v, poll); err != nil {
				return v, nil, err
			}
			continue
		}
		kept := c.keep(&v, nil)
		usable, err := c.awaitTurn(ctx, r, &v)
		if usable && !kept.isLost() {
			return v, kept, nil
		}
		kept.stop()
		c.giveBack(ctx, r, &v)
		if err != nil {
			return v, nil, err
		}
	}
}

// book asks for a turn before the deadline of ctx.
func (c *Client) book(ctx context.Context, r Request) (Verdict, error) {
	if err := ctx.Err(); err != nil {
		return Verdict{}, fmt.Errorf("wait: %w", err)
	}
	call, done := callContext(ctx)
	defer done()
	var answered atomic.Bool
	late := func(resp *weirv1.CheckResponse) {
		answered.Store(true)
		c.late(resp)
	}
	if r.intent != reserve {
		late = c.giveBackLate(r)
	}
	if !r.Peek {
		r.maxWait = longestTurn
		if deadline, ok := ctx.Deadline(); ok {
			r.maxWait = min(max(time.Until(deadline), time.Microsecond), longestTurn)
		}
	}
	if r.intent == reserve && !r.Peek {
		r.reservationID = rand.Text()
	}
	r.remembered = c.fallsBackFor(&r) && c.remembers()
	asked := c.prepare(&r)
	resp, err := c.nodes.Ask(call, "wait", r.proto(), late)
	if r.reservationID != "" && errors.Is(err, ErrUnknownOutcome) {
		c.cancelBooking(r, ctx.Err() != nil, &answered)
	}
	if c.waitsByMode(&r, err) {
		return c.decideUnbooked(r, err)
	}
	if err != nil {
		return Verdict{}, waitError(ctx, err)
	}
	v := verdict(resp)
	if r.remembered {
		c.memoryOf(&r).learn(&r, &v, resp.GetDescription(), asked)
	}
	return v, nil
}

// waitsByMode reports whether the client's mode decides a wait whose call has ended with err. Only those of
// [Client.Transport] have a mode.
func (c *Client) waitsByMode(r *Request, err error) bool {
	return r.defaultMode && c.noAnswer != FailClosed && errors.Is(err, ErrNoNode) && c.life.ctx.Err() == nil
}

// decideUnbooked has the mode decide a request whose booking has failed with err. A policy that fails closed returns err.
// The report has no check id, because a late answer is given back and the report must then count.
func (c *Client) decideUnbooked(r Request, err error) (Verdict, error) {
	c.hidden.undecided(err)
	if c.noAnswer == FailOpen {
		return c.unanswered(err)
	}
	r.maxWait = 0
	v := c.decideLocally(&r, err)
	if v.Reason == Unavailable {
		return Verdict{}, err
	}
	return checked(v)
}

// cancelBooking cancels a waiting reservation by its id. That refunds hits, whose time a later turn may have, so if the
// caller has left early, the answer gets its full time first: it has the turn to give back.
func (c *Client) cancelBooking(r Request, leftEarly bool, answered *atomic.Bool) {
	r.maxWait, r.Attributes = 0, slices.Clone(r.Attributes)
	if !leftEarly {
		c.cancelSoon(r)
		return
	}
	c.soon(func(ctx context.Context) {
		if err := pause(ctx, c.timeout); err == nil && !answered.Load() {
			c.cancelSoon(r)
		}
	})
}

// sleepDenial sleeps until a denied request is worth asking for again. poll is about that time for permits.
func sleepDenial(ctx context.Context, v *Verdict, poll time.Duration) error {
	if v.RetryAfter == Never || (v.Reason == Blocked && v.RetryAfter == 0) {
		return &DeniedError{Verdict: *v}
	}
	sleep := leastPause
	for _, s := range append([]LimitStatus{v.LimitStatus}, v.Others...) {
		switch {
		case s.Allowed || s.Shadow:
		case s.Algorithm == "concurrency":
			sleep = max(sleep, poll/2+mathrand.N(poll/2))
		default:
			sleep = max(sleep, s.RetryAfter)
		}
	}
	if passes(ctx, sleep) {
		return &DeniedError{*v, fmt.Sprintf("the deadline would pass: there is room again in %v", v.RetryAfter)}
	}
	if sleep > longestTurn { // by then the turn can be booked
		sleep -= longestTurn
	}
	if err := pause(ctx, sleep); err != nil {
		return fmt.Errorf("wait: %w", err)
	}
	return nil
}

// awaitTurn sleeps until the turn of an allowed request, and reports false if its key was paused meanwhile, or if
// the turn has passed while no node answered.
func (c *Client) awaitTurn(ctx context.Context, r Request, v *Verdict) (usable bool, _ error) {
	if err := sleepTurn(ctx, v); err != nil {
		return false, err
	}
	if v.Wait <= 0 || r.Peek || r.Limit != nil || v.Local {
		return true, nil
	}
	call, done := callContext(ctx)
	defer done()
	turn := time.Now()
	var paused time.Duration
	repeated, err := c.repeatInWait(ctx, func() (err error) {
		paused, err = c.askPause(call, r, "", 0)
		if c.waitsByMode(&r, err) { // the turn is given back, and the next booking decides
			paused, err = longestPause, nil
		}
		return waitError(ctx, err)
	})
	missed := repeated && time.Since(turn) > latestStart
	return err == nil && paused == 0 && !missed, err
}

// repeatInWait makes a call of a wait that has had a verdict, and repeats it for up to repeatTime while no node answers.
func (c *Client) repeatInWait(ctx context.Context, call func() error) (repeated bool, _ error) {
	end := time.Now().Add(repeatTime)
	for backoff := 50 * time.Millisecond; ; backoff = min(2*backoff, time.Second) {
		err := call()
		unanswered := errors.Is(err, ErrNoNode) || errors.Is(err, ErrUnknownOutcome)
		sleep := backoff/2 + mathrand.N(backoff)
		tooLate := time.Until(end) < sleep || passes(ctx, sleep)
		if !unanswered || tooLate || c.life.ctx.Err() != nil {
			return repeated, err
		}
		if err := pause(ctx, sleep); err != nil {
			return repeated, fmt.Errorf("wait: %w", err)
		}
		repeated = true
	}
}

// sleepTurn sleeps for the wait of an allowed request, unless the deadline would pass first.
func sleepTurn(ctx context.Context, v *Verdict) error {
	if passes(ctx, v.Wait) {
		return &DeniedError{*v, fmt.Sprintf("the deadline would pass before its turn in %v", v.Wait)}
	}
	if err := pause(ctx, v.Wait); err != nil {
		return fmt.Errorf("wait: %w", err)
	}
	return nil
}

// giveBack returns what an allowed request has taken and will not use. If that fails, the hits stay taken, which admits
// less and not more, and permits free themselves after their ttl.
func (c *Client) giveBack(ctx context.Context, r Request, v *Verdict) {
	if r.Peek {
		return
	}
	back, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_, _ = c.Release(back, v.Permits()...)
	switch {
	case len(v.turn) > 0:
		_, _ = c.settle(back, &weirv1.SettleRequest{Reservation: v.turn}, new(bool))
	case len(v.reservation) > 0:
		_, _ = c.settle(back, &weirv1.SettleRequest{Reservation: v.reservation}, new(bool))
	case v.tookHits(): // a request with too many limits gets no turn
		_, _ = c.Refund(back, r)
	}
}

// tookHits reports whether a limit other than a concurrency limit has counted an allowed request.
func (v *Verdict) tookHits() bool {
	took := func(s LimitStatus) bool { return s.Allowed && s.Algorithm != "" && s.Algorithm != "concurrency" }
	return took(v.LimitStatus) || slices.ContainsFunc(v.Others, took)
}

// giveBackLate returns a handler that gives back what a request was allowed after its caller had stopped waiting.
func (c *Client) giveBackLate(r Request) transport.LateHandler {
	r.Attributes = slices.Clone(r.Attributes)
	if r.Limit != nil {
		r.Limit = new(*r.Limit)
	}
	return func(resp *weirv1.CheckResponse) {
		if !resp.GetAllowed() {
			return
		}
		c.soon(func(ctx context.Context) { c.giveBack(ctx, r, new(verdict(resp))) })
	}
}

// callContext returns a context for one call within a wait. It has no deadline, since the wait's may be far away and a call
// sets its own. It is cancelled when the wait ends, so that the wait's deadline does not count as the node's silence.
func callContext(wait context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(wait))
	stop := context.AfterFunc(wait, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// waitError returns the error of a wait whose call has failed with err.
func waitError(wait context.Context, err error) error {
	if wait.Err() != nil && errors.Is(err, context.Canceled) {
		return fmt.Errorf("wait: %w", wait.Err())
	}
	return err
}

// passes reports whether the deadline of ctx passes within d.
func passes(ctx context.Context, d time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && d > 0 && time.Until(deadline) < d
}
