package client

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client/internal/transport"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A localAdmission is a request that [FailLocal] has admitted. A settlement changes what is reported of it.
type localAdmission struct {
	request Request
	charges []charge
	at      float64
	// reservation is set if the fallback limiter has reserved the request.
	reservation []byte
	// report has the request, perhaps among others. It is nil if there was no room for it.
	report *lateReport
}

// decideLocally decides a request by the rules and the last counts, and reports it later if it is allowed. err is why no node
// has decided.
func (c *Client) decideLocally(r *Request, err error) Verdict {
	c.logRefusal(err)
	if c.fallback != nil {
		return c.decideByFallback([]Request{*r}, false, err)[0]
	}
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	return c.decideLocked(r, err)
}

// logRefusal logs why no node has decided, if waiting does not mend that.
func (c *Client) logRefusal(err error) {
	if c.noAnswer != 0 && (transport.Refuses(status.Code(err)) || transport.FailedTLS(err)) {
		c.hidden.undecided(err)
	}
}

// refusedFromStart returns an error if err refuses a credential with which the client has neither rules nor had a verdict.
// mu is held.
func (m *memory) refusedFromStart(r *Request, err error) error {
	if d := m.domain(r.Domain); d.rules != nil || d.accepted || !transport.Refuses(status.Code(err)) {
		return nil
	}
	return fmt.Errorf("%w: %w", errNeverAccepted, err)
}

// decideLocked is decideLocally while the memory's mu is held.
func (c *Client) decideLocked(r *Request, err error) Verdict {
	if mistake := c.memory.refusedFromStart(r, err); mistake != nil {
		return Verdict{Err: mistake}
	}
	if c.memory.lacksPolicies(r) && !c.memory.startsClosed && c.unlimited.due() {
		slog.Error("weir: requests pass without a limit, because no node responds and the client has no rules", "domain", r.Domain, "error", err)
	}
	hits, now := max(r.Hits, 1), c.memory.now()
	v, charges := c.memory.decide(r, now)
	if r.Peek {
		v = c.withEarlierPeeks(r, v, charges, now)
	}
	v.refusal, v.from = err, c
	if v.Allowed && !r.Peek {
		v.admission = &localAdmission{request: r.forReport(), charges: charges, at: now}
		v.admission.request.Hits = hits
		c.admit(v.admission)
	}
	return v
}

// memoryOf returns the memory that learns the verdict on a request. A peek may have other numbers than the key's checks,
// so its verdict is kept apart from theirs.
func (c *Client) memoryOf(r *Request) *memory {
	if r.Peek && !r.ofAsync {
		return c.peeks
	}
	return c.memory
}

// withEarlierPeeks returns the verdict on a peek by those on earlier peeks, if they deny it or if checks have told nothing.
// Otherwise it returns v. The memory's mu is held.
func (c *Client) withEarlierPeeks(r *Request, v Verdict, ofChecks []charge, now float64) Verdict {
	peeked, charges := c.peeks.decide(r, now)
	isTold := func(ch charge) bool { return ch.count.told }
	denies := !peeked.Allowed && peeked.Reason != Unavailable
	if v.Allowed && (denies || (slices.ContainsFunc(charges, isTold) && !slices.ContainsFunc(ofChecks, isTold))) {
		return peeked
	}
	return v
}

// decide returns the verdict on a request and its limits, and counts it unless it is a peek. mu is held.
func (m *memory) decide(r *Request, now float64) (Verdict, []charge) {
	policies := m.choose(r)
	charges := m.charges(policies, r, now)
	return m.localVerdict(policies, charges, r, nil, now), charges
}

// localVerdict returns what the counts say to a request, with the numbers that they have once it is counted. earlier has
// costs that the counts must also have room for.
func (m *memory) localVerdict(policies []choice, charges []charge, r *Request, earlier map[*count]float64, now float64) Verdict {
	marked := LimitStatus{Allowed: true, Degraded: true, DegradedReason: reasonNoAnswer}
	v := Verdict{LimitStatus: marked, Reason: NoPolicy, Local: true}
	if len(policies) > 0 {
		v.Reason, v.PolicyVersion = Exempt, m.domain(r.Domain).version
	}
	if len(policies) > 0 && policies[0].GetAccess() != "" {
		v.By = policies[0].GetName()
	}
	switch {
	case len(policies) > 0 && policies[0].GetAccess() == "block":
		v.Allowed, v.Reason = false, Blocked
		return v
	case m.startsClosed && m.lacksPolicies(r), slices.ContainsFunc(charges, charge.needsNode):
		v.Allowed, v.Reason = false, Unavailable
		return v
	case len(charges) == 0:
		return v
	}
	statuses, allowed := make([]LimitStatus, len(charges)), true
	for i, ch := range charges {
		s := &statuses[i]
		*s = marked
		s.Policy, s.LimitName = ch.policy.GetName(), ch.limit.name
		if cost := ch.limit.cost(r, max(r.Hits, 1)); ch.policy.GetFailMode() != "open" || math.IsInf(cost, 1) {
			s.RetryAfter = ch.count.retryAfter(earlier[ch.count]+cost, now)
		}
		if ch.assumed && (s.RetryAfter > assumedRetry || s.RetryAfter == Never) { // a node may soon allow it
			s.RetryAfter = assumedRetry
		}
		s.Allowed = s.RetryAfter == 0
		allowed = allowed && s.Allowed
	}
	deciding := 0
	for i, ch := range charges {
		if allowed && !r.Peek {
			statuses[i].Permit = m.take(ch, ch.limit.cost(r, max(r.Hits, 1)), now)
		}
		ch.count.describe(&statuses[i], now)
		if statuses[i].outranks(&statuses[deciding]) {
			deciding = i
		}
	}
	v.LimitStatus, v.Reason = statuses[deciding], OK
	v.Others = slices.Delete(statuses, deciding, deciding+1)
	if !allowed {
		v.Reason, v.Response = Limited, charges[deciding].policy.response
	}
	return v
}

// needsNode reports whether the limit denies every request while no node responds.
func (ch charge) needsNode() bool {
	mode := ch.policy.GetFailMode()
	return mode == "closed" || (ch.limit.GetPrepaid() && mode != "open")
}

// outranks reports whether s decides in place of another status: by the longest denial, or else by the least room.
func (s *LimitStatus) outranks(other *LimitStatus) bool {
	if s.RetryAfter == other.RetryAfter {
		return s.Remaining < other.Remaining
	}
	return other.RetryAfter != Never && (s.RetryAfter == Never || s.RetryAfter > other.RetryAfter)
}

// admit adds an admission to the backlog. The memory's mu is held.
func (c *Client) admit(a *localAdmission) {
	onlyPermits := len(a.charges) > 0 && !slices.ContainsFunc(a.charges, func(ch charge) bool { return ch.limit.algorithm != "concurrency" })
	if !onlyPermits {
		a.report = c.owe(&a.request, tally{1, uint64(a.request.Hits)}, a.charges, a.at)
	}
}

// settleLocally replaces the estimate of an admission by the costs of a settlement.
func (c *Client) settleLocally(a *localAdmission, in *weirv1.SettleRequest) {
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	settled, now := a.settled(costsOf(in)), c.memory.now()
	for _, ch := range a.charges {
		if ch.count != nil {
			ch.count.take(ch.limit.cost(&settled, settled.Hits)-ch.limit.cost(&a.request, a.request.Hits), now)
		}
	}
	if len(a.reservation) > 0 {
		c.fallback.Settle(a.reservation, costsOf(in))
	}
	c.backlog.withdraw(a.report, &a.request)
	a.request = settled
	c.admit(a)
}

// costsOf returns the costs of a settlement by name.
func costsOf(in *weirv1.SettleRequest) map[string]float64 {
	if in.GetCosts() == nil {
		return map[string]float64{"": float64(in.GetHits())}
	}
	costs := map[string]float64{}
	for name, hits := range in.GetCosts().GetHits() {
		costs[name] = float64(hits)
	}
	maps.Copy(costs, in.GetCosts().GetDecimals())
	return costs
}

// settled returns the request that would have had some costs. Its Hits may be 0.
func (a *localAdmission) settled(costs map[string]float64) Request {
	prices := map[string]float64{} // of the cost attributes that were sent or are named
	whole := map[string]bool{}     // those that take no decimals
	for _, ch := range a.charges {
		for name, price := range ch.limit.GetWeights() {
			if _, named := costs[name]; named || a.request.value(name) != "" {
				prices[name], whole[name] = price, whole[name] || (len(ch.limit.GetWeights()) == 1 && price == 1)
			}
		}
	}
	r, amounts := a.request, maps.Clone(costs)
	hits, hasHits := costs[""]
	if oneNumber := hasHits && len(costs) == 1; oneNumber && len(prices) > 0 { // it is the cost of the attributes
		first := slices.Min(slices.Collect(maps.Keys(prices)))
		amounts["*"], amounts[first] = 0, hits/max(prices[first], 1e-9)
		hasHits = hits == 0
	}
	if hasHits {
		r.Hits = uint32(math.Ceil(hits))
	}
	if rest, given := amounts["*"]; given {
		for name := range prices {
			if _, named := amounts[name]; !named {
				amounts[name] = rest
			}
		}
	}
	delete(amounts, "")
	delete(amounts, "*")
	r.Attributes = slices.DeleteFunc(slices.Clone(r.Attributes), func(a Attribute) bool { _, named := amounts[a.Key]; return named })
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		amount := math.Floor(amounts[name]*1e9+0.5) / 1e9
		if whole[name] {
			amount = math.Ceil(amount)
		}
		r.Attributes = append(r.Attributes, Attribute{name, strconv.FormatFloat(amount, 'f', -1, 64)})
	}
	return r
}
