package client

import (
	"context"
	"errors"
	"fmt"
	"time"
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

// leastPause lies between two attempts of a Wait: verdicts of a policy that denies for another
// reason than its count have no time to wait for.
const leastPause = 10 * time.Millisecond

// Wait returns as soon as a request is allowed, and has taken its hits then. If it is denied,
// Wait sleeps until there should be room and asks again; the time to the turn at a leaky
// bucket is slept too. The context bounds the whole wait; each question is bounded as
// [Client.Check] is.
//
// The error wraps [ErrDenied] at once, without a sleep, if the hits never fit or if the
// context's deadline would pass before they do. Permits of concurrency limits come back when
// others release them, which cannot be predicted: see [Client.Acquire].
func (c *Client) Wait(ctx context.Context, r Request) (Verdict, error) {
	for {
		v, err := c.Check(c.question(ctx), r)
		switch {
		case err != nil:
			return Verdict{}, err
		case v.Allowed:
			return v, c.sleepTurn(ctx, r, &v)
		case v.RetryAfter == Never || v.Reason == Blocked:
			return v, &DeniedError{Verdict: v}
		}
		sleep := max(v.RetryAfter, leastPause)
		if passes(ctx, sleep) {
			return v, &DeniedError{v, fmt.Sprintf("the deadline would pass: there is room again in %v", v.RetryAfter)}
		}
		if err := pause(ctx, sleep); err != nil {
			return v, fmt.Errorf("wait: %w", err)
		}
	}
}

// sleepTurn sleeps until the turn of an allowed request. A place in the queue that the
// deadline does not let it wait for is given back.
func (c *Client) sleepTurn(ctx context.Context, r Request, v *Verdict) error {
	var err error
	if passes(ctx, v.Wait) {
		err = &DeniedError{*v, fmt.Sprintf("the deadline would pass before its turn in %v", v.Wait)}
	} else if ended := pause(ctx, v.Wait); ended != nil {
		err = fmt.Errorf("wait: %w", ended)
	}
	if err == nil || r.Peek {
		return err
	}
	back, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if held := v.Permits(); len(held) > 0 {
		_, _ = c.Release(back, held...) // they free themselves after their ttl
		return err
	}
	_, _ = c.Refund(back, r) // else the place stays taken, which admits less, not more
	return err
}

// question returns a context for one question within a wait: without its deadline, which may
// be far away, but ended with it.
func (c *Client) question(ctx context.Context) context.Context {
	return untimed{ctx}
}

// untimed is a context whose deadline is not told: a call sets its own.
type untimed struct{ context.Context }

// Deadline reports that there is none.
func (untimed) Deadline() (time.Time, bool) { return time.Time{}, false }

// passes reports whether the deadline of ctx passes within d.
func passes(ctx context.Context, d time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && d > 0 && time.Until(deadline) < d
}
