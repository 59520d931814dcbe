package client

// This file has the requests of an Async that wait for a node.

import (
	"context"
	"errors"
	"fmt"
)

// maxAsking bounds the checks of one key that are under way, unless each of its requests needs a node.
const maxAsking = 64

// ask decides a request by a node, once that has counted what was admitted before. mu is held, and ask unlocks it.
func (a *Async) ask(ctx context.Context, k *asyncKey, r Request) (Verdict, error) {
	defer a.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, a.askTimeout)
	defer cancel()
	one, wasTold := tally{1, uint64(max(r.Hits, 1))}, k.told
	a.awaitReport(ctx, k, one)
	if !wasTold { // its limits are known only now, and others may have been admitted by them
		a.awaitReport(ctx, k, one)
	}
	if k.reportable(one) && !a.failing && !k.deniesHits(one.hits, a.client.memory.now()) {
		leave := a.awaitTurn(ctx, k, one)
		defer leave()
	}
	if now := a.client.memory.now(); k.deniesHits(one.hits, now) {
		a.record(k, &r, true, now)
		return k.said(true, now), nil
	}
	if overloaded := a.failing && a.down == nil; overloaded && k.reportable(one) && !k.fallsBack {
		return a.decideByCounts(k, &r, one), nil // its check would compete with the reports
	}
	charges := k.charges
	r.byCounts = k.reportable(one) && len(charges) > 0
	hold(charges, one, asking)
	a.mu.Unlock()
	v, err := a.check(ctx, r)
	a.mu.Lock()
	hold(charges, one, asked)
	failedOpen := v.Allowed && v.DegradedReason == reasonNoAnswer && !v.Local
	unanswered := failedOpen || errors.Is(err, ErrNoNode)
	switch {
	case unanswered && (r.byCounts || k.reportable(one) || k.keepsDenial(one.hits, a.client.memory.now())):
		// One slow answer is no outage.
		r.sent = v.sent
		return a.decideByCounts(k, &r, one), nil
	case err == nil && v.DegradedReason != reasonNoAnswer:
		a.learn(k, v, one.hits)
	}
	return v, err
}

// awaitReport waits until a node has counted the admitted hits that concern k. It holds the cost of a request meanwhile,
// so that later ones do not use its room. mu is held, but not during the wait.
func (a *Async) awaitReport(ctx context.Context, k *asyncKey, one tally) {
	if a.failing || !a.hasUnconfirmed(k) {
		return
	}
	charges, reported := k.charges, a.reported
	a.hurry()
	hold(charges, one, asking)
	a.mu.Unlock()
	select {
	case <-reported:
	case <-a.done:
	case <-ctx.Done():
	}
	a.mu.Lock()
	hold(charges, one, asked)
}

// awaitTurn waits until fewer than maxAsking checks of k are under way, or ctx ends. In a flood, the first denial then
// decides the other requests. mu is held, but not during the wait.
func (a *Async) awaitTurn(ctx context.Context, k *asyncKey, one tally) (leave func()) {
	if k.turns == nil {
		k.turns = make(chan struct{}, maxAsking)
	}
	charges, turns := k.charges, k.turns
	hold(charges, one, asking)
	a.mu.Unlock()
	leave = func() {}
	select {
	case turns <- struct{}{}:
		leave = func() { <-turns }
	case <-ctx.Done():
	}
	a.mu.Lock()
	hold(charges, one, asked)
	return leave
}

// hasUnconfirmed reports whether a node may lack hits that count against the limits of k. mu is held.
func (a *Async) hasUnconfirmed(k *asyncKey) bool {
	for i := range k.charges {
		if c := k.charges[i].count; c.held > c.asking {
			return true
		}
	}
	return k.unconfirmed > 0 || a.unknown[k.caller]
}

// check has a node decide a request, unless its time is over. A node would count it although nobody waits for the answer.
func (a *Async) check(ctx context.Context, r Request) (Verdict, error) {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err := fmt.Errorf("%w: earlier calls are still under way: %w", ErrNoNode, ctx.Err())
		if !r.byCounts && a.client.fallsBackFor(&r) {
			return checked(a.client.decideLocally(&r, err))
		}
		return a.unanswered(&r, err)
	}
	r.remembered, r.ofAsync = true, true
	v, err := a.client.Check(ctx, r)
	v.Wait = 0
	return v, err
}

// decideByCounts decides a request that got no answer in time. It passes if the last counts have room for it beside the
// hits that no node has confirmed. mu is held.
func (a *Async) decideByCounts(k *asyncKey, r *Request, one tally) Verdict {
	now := a.client.memory.now()
	v, denied := k.denial(one, now)
	if !denied && r.sent.id != 0 {
		a.reportSent(k, r.sent, one)
	} else {
		a.record(k, r, denied, now)
	}
	if denied {
		return v
	}
	return k.said(false, now)
}

// denial returns the verdict on a request that k's last denial holds for, or that some of its charges have no room for.
func (k *asyncKey) denial(one tally, now float64) (_ Verdict, denied bool) {
	if k.keepsDenial(one.hits, now) {
		return k.said(true, now), true
	}
	for i := range k.charges {
		ch, c := &k.charges[i], k.charges[i].count
		if wait := c.retryAfter(ch.costOf(one), now); wait != 0 {
			v := Verdict{Reason: Limited, Local: true, Response: ch.policy.response}
			c.describe(&v.LimitStatus, now)
			v.Policy, v.LimitName, v.Remaining, v.RetryAfter = ch.policy.GetName(), ch.limit.name, 0, max(wait, reportEvery)
			v.Degraded, v.DegradedReason = true, reasonNoAnswer
			return v, true
		}
	}
	return Verdict{}, false
}
