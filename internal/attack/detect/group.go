package detect

import (
	"math"
	"slices"
)

// The rules for many clients that each ask a little. They compare the requests of bare clients at a target with
// the usual ones there.

// A scale is a span of time over which clients are compared, and how often.
type scale struct{ span, every int64 }

var scales = [...]scale{{2 * round, round}, {3 * minute, 3 * round}, {15 * minute, minute}, {hour, 3 * minute}}

// The least that a group must do to be an attack.
const (
	groupClients  = 5
	groupTimes    = 5  // times the usual requests of bare clients at the target
	groupRequests = 20 // at a login or a form
	groupPages    = 120
	monitorPlaces = 40 // more clients than these are no status probe
)

// A gathering is the newcomers at one target within a span.
type gathering struct {
	target  string
	bare    []*hit
	weight  float64 // of bare
	dressed float64 // requests of the newcomers that are not bare
}

// gather sorts the hits of a span by target, the busiest first. The last gathering is that of all paths. It also
// returns how many times the usual requests the clients that are not bare have made.
func (d *Detector) gather(now, span int64) (all []*gathering, level float64) {
	whole, byTarget := &gathering{}, map[string]*gathering{}
	for _, h := range since(d.history, now-span) {
		if h.named || h.from == nil {
			continue
		}
		bare := h.from.bare() || span <= 2*round && h.from.bareOrBot() // a flood may call itself a bot
		level += h.weightIf(!bare)
		if h.path.asset || h.from.first < now-span-5*minute || d.isQuiet(h) {
			continue
		}
		g := byTarget[h.path.shape]
		if g == nil {
			g = &gathering{target: h.path.shape}
			byTarget[g.target], all = g, append(all, g)
		}
		for _, g := range [...]*gathering{g, whole} {
			if g.dressed += h.weightIf(!bare); bare {
				g.bare, g.weight = append(g.bare, h), g.weight+h.weight
			}
		}
	}
	all = slices.DeleteFunc(all, func(g *gathering) bool { return g.weight < groupRequests || g.target == "" })
	slices.SortStableFunc(all, func(a, b *gathering) int { return int(b.weight - a.weight) })
	usual := d.usual.Dressed * float64(span/second)
	return append(all, whole), min(max(level/max(usual, 1), 1), 4)
}

// compare applies the rules at each scale that is due.
func (d *Detector) compare(now int64) {
	for i, sc := range scales {
		young := d.usual.Seconds < float64((min(sc.span, 10*minute)/2+round)/second) // the baseline says too little
		if young || now-d.compared[i] < sc.every-round/2 {
			continue
		}
		d.compared[i] = now
		all, level := d.gather(now, sc.span)
		usualAt := func(g *gathering) float64 { return d.usual.Bare[g.target] * float64(sc.span/second) * level }
		if whole := all[len(all)-1]; all[0].weight-usualAt(all[0]) < 0.7*(whole.weight-usualAt(whole)) {
			all = append([]*gathering{whole}, all[:len(all)-1]...) // the surge has no single target
		}
		for _, g := range all {
			usual := usualAt(g)
			if g.weight < max(groupRequests, groupTimes*usual, usual+6*math.Sqrt(usual)) {
				continue
			}
			hits := unnamed(g.bare)
			if len(hits)*2 < len(g.bare) {
				continue // they were found at another target
			}
			if f := d.judgeGroup(g, profileOf(hits), sc.span, usual); f != nil {
				f.note("requests a minute without assets or login", g.weight/float64(sc.span)*float64(minute),
					usual/float64(sc.span)*float64(minute))
				f.excess, f.usual = g.weight/max(groupRequests, groupTimes*usual), usual/float64(sc.span/second)
				if f.choose(g.target, sc.span, now); len(f.members) >= groupClients {
					d.raise(f, now)
				}
			}
		}
	}
}

// judgeGroup returns the attack that a surge of bare newcomers is, or nil.
func (d *Detector) judgeGroup(g *gathering, p *profile, span int64, usual float64) *finding {
	if p.clients < groupClients || p.probes > 0.5 && p.rate() < surelyFlood ||
		p.bots > 0.3 && (p.rate() < surelyFlood/2 || p.variety() > 0.5 && p.rate() < 2*surelyFlood) {
		return nil
	}
	if _, share := commonest(p.hits, func(h *hit) *source { return h.from }); share > 0.5 {
		return nil // the rules for one source judge it
	}
	f := &finding{profile: p, group: true}
	rate := p.requests / float64(span/second)
	each := p.requests / float64(p.clients)
	if p.logins >= 0.3 && g.target != "" {
		// People go on after a login, and most of their attempts succeed.
		tries := p.logins * p.requests
		ownNames := p.users*2 >= p.clients && p.users <= 2*p.clients && float64(p.users) <= 0.6*tries // as in retries
		ordinary := onlyLogIn(p.hits) < 0.7 || g.dressed > g.weight || ownNames
		if tries < groupRequests || p.failing > 0.3 || p.refused < p.logins/2 && ordinary {
			return nil
		}
		if f.kind = CredentialStuffing; tries/p.seconds < 1.0/dripGap {
			f.kind = SlowDrip
		}
		if p.users > 0 {
			f.note("user names tried", float64(p.users), usual)
		}
		return f
	}
	_, oneAgent := commonest(p.hits, agentText)
	// Browsers without assets stand out only where others load them.
	telling := d.usual.Domain[assetShare].at(d.now) >= 0.1 && p.browsers > 0.5
	alike := telling || oneAgent > 0.7 || each >= 4 && p.variety() < 0.3 || each >= 8 || p.browsers < 0.1
	domain := d.usual.Domain[requestRate].at(d.now)
	switch {
	case g.target == "" && span > 15*minute: // so long a span of all paths is a mixture
		return nil
	case p.missing+p.refused >= 0.4 && p.variety() >= 0.3 && p.pages >= 2*missingPages:
		f.kind = Enumeration
		f.note("share not found or refused", p.missing+p.refused, d.usual.Domain[wrongShare].at(d.now))
	case !alike || d.now-d.outage.last < 5*minute && rate < 20*domain && (p.variety() < 0.7 || each < 3):
		return nil
	case rate >= max(floodRound/Round.Seconds(), domain) && g.dressed < g.weight/2:
		if g.target == "" && d.unusual < 0.5 && d.model.ready() {
			return nil
		}
		f.kind = DistributedFlood
	case span <= 2*round || g.target == "" && p.paths < 2*groupPages:
		return nil
	case p.writes >= 0.45 && p.requests >= 2*groupRequests && (p.browsers > 0.5 || p.forms > 0.5 || p.served < 0.5):
		f.kind = SlowDrip
	case p.pages >= groupPages && p.variety() >= 0.5 && (each >= 3 || oneAgent > 0.7 || p.inOrder > 0.5):
		f.kind = Scraping
		f.note("different pages", float64(p.pages), usual)
	case p.requests >= groupPages && each >= 5 && telling && g.target != "" && (p.clients > monitorPlaces || p.variety() >= 0.5):
		f.kind = SlowDrip
	default:
		return nil
	}
	return f
}

// onlyLogIn returns the share of hits whose clients ask for little but logins.
func onlyLogIn(hits []*hit) (share float64) {
	for _, h := range hits {
		if h.from.logins >= 0.75*h.from.all {
			share++
		}
	}
	return share / float64(len(hits))
}
