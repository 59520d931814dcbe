package client

// This file has what the client's FailMode does with a batch.

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client/internal/transport"
)

// checkAll has a node decide a batch. The client's [FailMode] decides the requests that get no answer.
func (c *Client) checkAll(ctx context.Context, requests []Request, together bool) ([]Verdict, error) {
	if c.fallsBack() {
		requests = slices.Clone(requests)
		for i := range requests {
			requests[i].remembered = c.remembers()
		}
	}
	verdicts, err := c.batch(ctx, requests, together)
	if c.noAnswer == 0 || (err != nil && !lacksAnswer(err)) {
		return verdicts, err
	}
	if err != nil {
		verdicts = make([]Verdict, len(requests))
	}
	for i := range verdicts {
		cause := unansweredItem(verdicts[i].Err)
		if err != nil {
			cause, verdicts[i].Err = err, requests[i].malformed()
			if verdicts[i].Err != nil {
				continue
			}
		}
		switch {
		case cause == nil:
		case !c.fallsBack():
			verdicts[i], _ = c.unanswered(cause) // it fails only for other causes
		case together: // no node has taken hits of the others
			return c.decideTogether(requests, cause), nil
		default:
			verdicts[i] = c.decideLocally(&requests[i], cause)
		}
	}
	return verdicts, nil
}

// unansweredItem returns the error of one request of a batch as a check would have it, if a [FailMode] decides that
// request. Otherwise it returns nil.
func unansweredItem(err error) error {
	switch code := status.Code(err); {
	case transport.Refuses(code):
		return err
	case code == codes.Unavailable, code == codes.DeadlineExceeded:
		return fmt.Errorf("%w: %w", ErrNoNode, err)
	}
	return nil
}

// decideTogether is decideLocally for requests of which all take their hits or none.
func (c *Client) decideTogether(requests []Request, err error) []Verdict {
	c.logRefusal(err)
	if c.fallback != nil {
		return c.decideByFallback(requests, true, err)
	}
	m := c.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	now, verdicts, fit := m.now(), make([]Verdict, len(requests)), true
	earlier := map[*count]float64{} // the costs of requests that meet one count add up
	for i, r := range requests {
		if verdicts[i].Err = m.refusedFromStart(&r, err); verdicts[i].Err != nil {
			return verdicts
		}
		policies := m.choose(&r)
		charges, takes := m.charges(policies, &r, now), !r.Peek
		r.Peek = true
		verdicts[i] = m.localVerdict(policies, charges, &r, earlier, now)
		if !takes {
			continue
		}
		fit = fit && verdicts[i].Allowed
		for _, ch := range charges {
			earlier[ch.count] += ch.limit.cost(&r, max(r.Hits, 1))
		}
	}
	for i := range requests {
		if fit && !requests[i].Peek {
			verdicts[i] = c.decideLocked(&requests[i], err)
		}
	}
	return verdicts
}
