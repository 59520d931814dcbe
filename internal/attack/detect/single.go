package detect

import (
	"slices"

	"github.com/weir-io/weir/internal/attack/rules"
)

const (
	leastHits      = 12 // a source with fewer is not examined
	burstRound     = 50 // requests in a round that may be the start of a flood
	sharedBy       = 3  // fewer clients of a network are examined one by one
	networkClients = 8  // so many clients are named by their network
)

// examine applies the rules to a source that was active in this round, over ever longer spans.
func (d *Detector) examine(s *source, now int64) {
	scope, client := rules.Source, s == s.hits[0].from
	if !client && !s.key.net.IsValid() {
		scope = rules.User
	}
	unchanged := s.fresh < len(s.hits)/4 && s.now < burstRound
	if unchanged || s.key.isNetwork() && !s.several || s.now >= burstRound && s.before < s.now/4 && s.fresh == len(s.hits) {
		return // after a first burst, the next round tells whether it is a flood
	}
	s.fresh = 0
	seen := 0
	for _, span := range [...]int64{2 * round, 2 * minute, 15 * minute, horizon} {
		hits := unnamed(since(s.hits, now-span))
		if len(hits) < leastHits || len(hits) == seen {
			continue
		}
		seen = len(hits)
		f := &finding{scope: scope, members: []*source{s}, usual: s.pace / Round.Seconds()}
		if span == 2*round {
			f.rate = s.rate() * float64(len(hits)) / float64(len(since(s.hits, now-span)))
		}
		d.measure(f, hits)
		oneClient := s.key.net.Bits() == 64 && f.clients >= networkClients
		if oneClient {
			d.measureAsOneClient(f, s)
		}
		f.figures[rules.Nonstop] = float64((now - s.steadySince) / second)
		if len(hits) >= keptHits { // it has dropped older ones
			f.figures[rules.Seconds] = float64((now - s.first) / second)
		}
		if s.key.isNetwork() && f.clients < sharedBy || !d.match(f) {
			continue
		}
		if f.rank() == rateRemark && (s.now > 2*s.before || s.key.net.IsValid() && f.figures[rules.Identified] > most) {
			continue // it waits until the rate has settled, and names the user if there is one
		}
		if f.rank() == shapeRemark && s.regular {
			continue
		}
		if s.key.isNetwork() && f.clients < networkClients {
			f.members = clientsOf(hits)
		}
		if oneClient {
			f.clients = 1
		}
		if !d.usual.ready() || d.isRetry(f) {
			f.severity = Info
		}
		d.raise(f, now)
		if f.rank() == alarm {
			return
		}
	}
}

// match gives a finding the first rule that it matches, and reports whether there is one.
func (d *Detector) match(f *finding) bool {
	errorsCameFirst := d.errors.cameFirst && d.now-d.errors.last < retryTime
	i := slices.IndexFunc(d.rules, func(r rules.Rule) bool {
		return r.Matches(f.scope, f.figures) && (!errorsCameFirst || !blamesForErrors(&r))
	})
	if i < 0 {
		return false
	}
	f.rule = &d.rules[i]
	f.kind, f.severity = Kind(f.rule.Kind), Severity(f.rule.Severity)
	if f.kind == CredentialStuffing && f.figures[rules.MeanRate] < dripRate {
		f.kind = SlowDrip
	}
	return true
}

// blamesForErrors reports whether a rule takes the backend's errors for the work of the suspect.
func blamesForErrors(r *rules.Rule) bool {
	return slices.ContainsFunc(r.Bounds, func(b rules.Bound) bool { return b.Figure == rules.Errors && !b.Upper })
}

// isRetry reports whether a flood follows an outage, and comes from identified clients or those from before it.
func (d *Detector) isRetry(f *finding) bool {
	return f.kind == Flood && d.now-d.outage.last < retryTime &&
		f.share(func(h *hit) bool { return h.identified() || h.from.first < d.outage.first-minute }) > most
}

func unnamed(hits []*hit) []*hit { return below(alarm, hits) }

// below returns the hits that no incident of a rank or a higher one has counted.
func below(r rank, hits []*hit) []*hit {
	return slices.DeleteFunc(slices.Clone(hits), func(h *hit) bool { return h.rank >= r })
}

// clientsOf returns the clients of hits, each once.
func clientsOf(hits []*hit) (clients []*source) {
	seen := map[*source]bool{nil: true}
	for _, h := range hits {
		if !seen[h.from] {
			seen[h.from], clients = true, append(clients, h.from)
		}
	}
	return clients
}
