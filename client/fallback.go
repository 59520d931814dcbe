package client

// This file decides requests while the node of this process gives no verdict. That node's fallback limiter knows all
// policies, so the client's memory adds only the counts that verdicts have given.

import (
	"bytes"
	"slices"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// fallbackPrefix begins a permit of the fallback limiter. No node is told of it.
const fallbackPrefix = "fallback:"

// decideByFallback is decideLocally for a client that has a fallback limiter. The verdict on an invalid request has an Err.
func (c *Client) decideByFallback(requests []Request, together bool, err error) []Verdict {
	m := c.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	now, verdicts := m.now(), make([]Verdict, len(requests))
	messages, remembered := make([]*weirv1.CheckRequest, len(requests)), make([][]charge, len(requests))
	earlier, fit := map[*count]float64{}, true
	for i := range requests {
		r := &requests[i]
		verdicts[i], remembered[i] = m.peekAtTold(r, earlier, now)
		fit = fit && (verdicts[i].Allowed || r.Peek)
		messages[i] = r.proto()
		messages[i].CheckId, messages[i].Describe = 0, true
	}
	if !fit { // the memory has denied a request, so none takes hits
		for _, message := range messages {
			message.Peek, message.Reserve, message.ReservationId = true, false, ""
		}
	}
	responses := c.fallback.Check(messages, together)
	for i, response := range responses {
		if verdicts[i].Allowed || response.GetError() != nil {
			verdicts[i] = fallbackVerdict(response)
		}
		verdicts[i].refusal, verdicts[i].from = err, c
		fit = fit && (verdicts[i].Allowed || requests[i].Peek)
	}
	for i := range requests {
		if r, v := &requests[i], &verdicts[i]; fit && !r.Peek {
			v.admission = &localAdmission{request: r.forReport(), at: now, reservation: responses[i].GetReservation()}
			v.admission.request.Hits = max(r.Hits, 1)
			v.admission.charges = chargesOf(r, v, responses[i].GetDescription(), remembered[i], now)
			c.admit(v.admission)
		}
	}
	return verdicts
}

// peekAtTold returns what the counts that nodes gave say to a request, and those counts. It adds the request's costs to
// earlier. mu is held.
func (m *memory) peekAtTold(r *Request, earlier map[*count]float64, now float64) (Verdict, []charge) {
	policies := slices.DeleteFunc(m.choose(r), func(p choice) bool { return m.told[p.keyID(r)] == nil })
	charges, peek := m.charges(policies, r, now), *r
	peek.Peek = true
	v := m.localVerdict(policies, charges, &peek, earlier, now)
	for _, ch := range charges {
		if !r.Peek {
			earlier[ch.count] += ch.limit.cost(r, max(r.Hits, 1))
		}
	}
	return v, charges
}

// fallbackVerdict returns the verdict of a response of the fallback limiter.
func fallbackVerdict(response *weirv1.CheckResponse) Verdict {
	v := verdict(response)
	if v.Err != nil {
		return v
	}
	v.Local, v.reservation = true, nil
	for place := range uint32(len(v.Others) + 1) {
		s := v.statusAt(place)
		s.Degraded, s.DegradedReason = true, reasonNoAnswer
		if len(s.Permit) > 0 {
			s.Permit = append(Permit(fallbackPrefix), s.Permit...)
		}
	}
	return v
}

// chargesOf returns the limits of a request that the fallback limiter has admitted. If the memory has a count for one, the
// request is counted there too, and the verdict shows what remains of it. Other charges have no count. mu is held.
func chargesOf(r *Request, v *Verdict, described *weirv1.Description, remembered []charge, now float64) (charges []charge) {
	policies := described.GetPolicies()
	if r.Limit != nil {
		policies = []*weirv1.AppliedPolicy{policyOfLimit(r).AppliedPolicy}
	}
	for _, p := range policies {
		for _, l := range p.GetLimits() {
			s := v.statusAt(l.GetPlace())
			ch := charge{limit: &knownLimit{AppliedLimit: l, name: s.LimitName, algorithm: s.Algorithm}}
			at := slices.IndexFunc(remembered, func(o charge) bool { return o.policy.GetName() == s.Policy && o.limit.name == s.LimitName })
			if at >= 0 && s.Algorithm != "concurrency" {
				ch.count = remembered[at].count
				ch.count.take(ch.limit.cost(r, max(r.Hits, 1)), now)
				var told LimitStatus
				ch.count.describe(&told, now)
				s.Remaining = min(s.Remaining, told.Remaining)
			}
			charges = append(charges, ch)
		}
	}
	return charges
}

// splitPermits returns the permits of the fallback limiter as it has given them, and all others.
func (c *Client) splitPermits(permits []Permit) (ofFallback [][]byte, others []Permit) {
	if c.fallback == nil {
		return nil, permits
	}
	for _, p := range permits {
		if own, ok := bytes.CutPrefix(p, []byte(fallbackPrefix)); ok {
			ofFallback = append(ofFallback, own)
		} else {
			others = append(others, p)
		}
	}
	return ofFallback, others
}
