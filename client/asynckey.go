package client

import (
	"encoding/binary"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// decided counts the requests that an Async has answered by itself.
type decided struct{ allowed, denied uint32 }

// An asyncKey is one combination of attributes. Its times are those of the client's memory.
type asyncKey struct {
	text    string
	caller  string
	request Request
	// charges are the limits of its last verdict, or before that those which the memory expects.
	charges []asyncCharge

	pending      tally // admitted and not reported yet
	pendingSince float64
	unconfirmed  uint32  // requests that are pending or being reported
	local        decided // not reported yet

	// turns has a value for each of its checks that is under way. It is nil before the first.
	turns chan struct{}

	due       bool // it is in Async.due
	evicted   bool // it is not in Async.keys, so its requests wait for a node
	asks      bool // its limits need a node for each request
	rejected  bool // nodes refuse its reports, so its requests wait for a node
	fallsBack bool // its last request had FailLocal

	told    bool // it has a verdict
	verdict Verdict
	at      float64 // of the verdict
	// Until deniedUntil, the verdict denies requests of at least deniedHits.
	deniedUntil float64
	deniedHits  uint64
}

// An asyncCharge is a charge with the cost of one request.
type asyncCharge struct {
	charge
	each    float64
	ownCost bool // a request costs each, and not its hits
}

func (ch *asyncCharge) costOf(t tally) float64 {
	if ch.ownCost {
		return ch.each * float64(t.requests)
	}
	return float64(t.hits)
}

// allowance returns the hits that may be admitted before a node has counted them.
func (ch *asyncCharge) allowance() float64 {
	return min(min(ch.count.remaining, ch.count.ownerSaid)*asyncShare, maxReportCost)
}

// hasRoom reports whether a request of some cost can pass the limit without a node.
func (ch *asyncCharge) hasRoom(cost float64) bool {
	c := ch.count
	switch {
	case c.window == 0: // a balance, permits, or a limit of 0
		return false
	case c.told:
		return c.held+cost <= ch.allowance() && c.remaining > 0
	}
	// If other values may share the key's count, this need not be its first request.
	first := c.held == 0 && c.draining == 0 && len(c.slots) == 0 && !ch.policy.GetNormalized()
	return first && cost <= min(c.limit, maxReportCost)
}

// A holding is a change of what counts hold.
type holding struct{ held, asking float64 }

// The changes of what counts hold.
var (
	admitted  = holding{held: 1}
	confirmed = holding{held: -1}
	asking    = holding{held: 1, asking: 1}
	asked     = holding{held: -1, asking: -1}
)

// hold changes what the counts of charges hold by the cost of some requests.
func hold(charges []asyncCharge, t tally, h holding) {
	for i := range charges {
		ch := &charges[i]
		cost := ch.costOf(t)
		ch.count.held, ch.count.asking = ch.count.held+h.held*cost, ch.count.asking+h.asking*cost
	}
}

// spend has the counts of charges take the cost of some requests that no node will confirm.
func spend(charges []asyncCharge, t tally, now float64) {
	for i := range charges {
		charges[i].count.take(charges[i].costOf(t), now)
	}
}

// bind makes charges those of k, and moves its pending hits to them.
func (k *asyncKey) bind(charges []charge) {
	hold(k.charges, k.pending, confirmed)
	k.charges, k.asks = make([]asyncCharge, len(charges)), false
	for i, ch := range charges {
		each, own := ch.limit.ownCost(&k.request)
		k.charges[i] = asyncCharge{ch, min(each, 2*maxReportCost), own}
		k.asks = k.asks || ch.limit.GetPrepaid() || ch.limit.algorithm == "concurrency"
	}
	hold(k.charges, k.pending, admitted)
}

// reportable reports whether a request of k may be counted afterwards.
func (k *asyncKey) reportable(one tally) bool {
	return !k.asks && !k.rejected && !k.evicted && k.pending.hits+one.hits <= maxReportCost
}

// denies reports whether the last verdict on k was a denial that still holds.
func (k *asyncKey) denies(now float64) bool { return now < k.deniedUntil }

// deniesHits reports whether that denial decides a request of some hits.
func (k *asyncKey) deniesHits(hits uint64, now float64) bool {
	return k.denies(now) && hits >= k.deniedHits && !k.asks
}

// keepsDenial reports whether the last verdict on k denies a request of some hits that no node answers. A block without
// an end holds until a node says otherwise. A denial of permits does not hold, since they may have been released.
func (k *asyncKey) keepsDenial(hits uint64, now float64) bool {
	if k.verdict.Reason == Blocked && k.verdict.RetryAfter <= 0 {
		return true
	}
	return k.denies(now) && hits >= k.deniedHits && k.verdict.Algorithm != "concurrency"
}

// unknownVerdict is the one on attributes of which nothing is known.
var unknownVerdict = Verdict{LimitStatus: LimitStatus{Allowed: true}, Reason: OK}

// said returns the last verdict on k as it is at now, if it has the same outcome.
func (k *asyncKey) said(denied bool, now float64) Verdict {
	if !k.told || k.verdict.Allowed == denied {
		return unknownVerdict
	}
	v := k.verdict
	passed := time.Duration((now - k.at) * float64(time.Second))
	v.Reset = max(v.Reset-passed, 0)
	if v.RetryAfter > 0 {
		v.RetryAfter = max(v.RetryAfter-passed, time.Microsecond)
	}
	for i := range k.charges {
		if ch := &k.charges[i]; ch.limit.name == v.LimitName && ch.policy.GetName() == v.Policy {
			v.Remaining = uint64(max(ch.count.remaining-ch.count.held, 0))
		}
	}
	return v
}

// learn keeps the verdict on a request of k that had some hits. mu is held.
func (a *Async) learn(k *asyncKey, v Verdict, hits uint64) {
	now := a.client.memory.now()
	if v.Reason != Unavailable { // that verdict has no counts
		k.bind(v.charges)
	}
	v.Wait, v.charges, v.from = 0, nil, nil
	k.told, k.verdict, k.at, k.deniedUntil, k.deniedHits = true, v, now, 0, hits
	switch {
	case v.Allowed:
		return
	case v.RetryAfter < 0:
		k.deniedUntil = now + deniedFor.Seconds()
	case v.RetryAfter == 0:
		k.deniedUntil = now + reportEvery.Seconds()
	default:
		k.deniedUntil = now + v.RetryAfter.Seconds()
	}
	if k.deniedUntil > a.denied[k.caller] && len(a.denied) < maxAsyncKeys {
		a.denied[k.caller] = k.deniedUntil
	}
}

// add makes a key. If there is no room for it, it is evicted from the start. mu is held.
func (a *Async) add(text string, r *Request, now float64) *asyncKey {
	m := a.client.memory
	k := &asyncKey{text: text, caller: string(appendKey(nil, r, true)), request: r.forReport()}
	policies := m.choose(r)
	k.bind(m.charges(policies, r, now))
	k.asks = k.asks || (len(policies) > 0 && policies[0].GetAccess() == "block")
	for !k.evicted && (len(a.keys) >= maxAsyncKeys || a.size+len(text) > maxAsyncBytes) {
		k.evicted = !a.forget(now)
	}
	if !k.evicted {
		a.keys[text] = k
		a.size += len(text)
	}
	return k
}

// forget removes a key that has nothing to report: of a few at random one that does not deny, if
// there is one. mu is held.
func (a *Async) forget(now float64) bool {
	var idle *asyncKey
	looks := 0
	for _, k := range a.keys {
		if !k.due && k.unconfirmed == 0 {
			idle = k
		}
		if looks++; looks == 16 || (idle == k && !k.denies(now)) {
			break
		}
	}
	if idle == nil {
		return false
	}
	delete(a.keys, idle.text)
	a.size -= len(idle.text)
	idle.evicted = true
	return true
}

// appendKey appends a text that no other attributes have. That of the caller lacks what one caller
// sends in many ways.
func appendKey(b []byte, r *Request, caller bool) []byte {
	add := func(s string) { b = append(binary.AppendUvarint(b, uint64(len(s))), s...) }
	add(r.Domain)
	for _, a := range r.Attributes {
		switch a.Key {
		case httpattr.NameMethod, httpattr.NamePath, httpattr.NameHost, httpattr.NameUserAgent, httpattr.NameReferer:
			if caller {
				continue
			}
		}
		add(a.Key)
		add(a.Value)
	}
	if l := r.Limit; l != nil {
		add(l.Name)
		add(string(l.Key))
		add(l.Algorithm)
		add(l.Anchor)
		b = binary.AppendUvarint(binary.AppendVarint(binary.AppendUvarint(b, l.Count), int64(l.Period)), l.Burst)
	}
	return b
}
