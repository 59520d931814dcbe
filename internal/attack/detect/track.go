package detect

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"time"
)

// maxOpen is the most open incidents of a domain. Further findings wait for room.
const maxOpen = 32

// How long an attack must pause, at least, for its incident to end.
const (
	floodIdle = minute
	otherIdle = 10 * minute
)

// A finding is what a rule has seen.
type finding struct {
	kind     Kind
	profile  *profile
	members  []*source
	evidence []Evidence
	excess   float64 // how many times the rule's threshold it is
	remark   bool
	group    bool
	usual    float64 // of a group: the usual requests a second at its target
	mark     *mark
}

func (f *finding) note(what string, value, baseline float64) {
	short := func(v float64) float64 { return math.Round(v*1000) / 1000 }
	f.evidence = append(f.evidence, Evidence{what, short(value), short(baseline)})
}

// An incident is an open [Incident], and what it takes to follow it.
type incident struct {
	Incident
	Mark    *mark   `json:"mark"`    // nil if it has no more members than rules name
	Agent   *string `json:"agent"`   // that most of its first requests had; nil for none
	Idle    int64   `json:"idle"`    // after how long without its pace it ends
	Rate    float64 `json:"rate"`    // requests a second when it was raised
	Clients int     `json:"clients"` // that made that rate
	Strong  int64   `json:"strong"`  // when it last had a tenth of that

	members     map[key]float64 // with their requests at the target, less half of their others
	changed     bool            // members are not those of Subjects
	lately      float64         // requests since Strong
	onTarget    float64
	offTarget   float64
	latestRound float64
}

// family returns the same kind for those that one attack may be taken for.
func family(k Kind) Kind {
	switch k {
	case DistributedFlood:
		return Flood
	case SlowDrip:
		return CredentialStuffing
	case Enumeration:
		return Scraping
	}
	return k
}

// raise opens an incident for a finding, or adds it to the one that it is part of.
func (d *Detector) raise(f *finding, now int64) {
	f.members = slices.DeleteFunc(f.members, func(s *source) bool { return d.quiet[s.key] > now || d.claims[s.key] != nil })
	if len(f.members) == 0 || slices.ContainsFunc(f.profile.hits, d.isQuiet) {
		return
	}
	target := f.profile.target()
	i := slices.IndexFunc(d.open, func(c *incident) bool { return c.takes(f, target) })
	if i < 0 {
		if len(d.open) >= maxOpen && (f.remark || !d.dropRemark()) {
			return
		}
		i, d.open = len(d.open), append(d.open, d.newIncident(f, target, now))
	}
	c := d.open[i]
	if c.Mark == nil {
		c.Mark = f.mark
	}
	if c.Target != target && !Targets(c.Target, target) {
		c.Target = ""
	}
	for _, s := range f.members {
		d.enlist(c, s)
	}
	if p := f.profile; !f.group && p.browsers <= 0.1 && p.served >= 0.9 && len(c.members) == 1 {
		d.usual.noteHabit(f.members[0].key, now)
	}
}

func (d *Detector) dropRemark() bool {
	i := slices.IndexFunc(d.open, func(c *incident) bool { return c.Severity == Info })
	if i >= 0 {
		d.end(d.open[i])
	}
	return i >= 0
}

// takes reports whether a finding is more of the same attack.
func (c *incident) takes(f *finding, target string) bool {
	first := f.members[0].key
	if f.remark || c.Severity == Info || first.subject().Attribute != c.attribute() {
		return false
	}
	if net, ok := first.wider(); ok && !f.group {
		for k := range c.members {
			if around, _ := k.wider(); around == net || k == net || around == first {
				return true
			}
		}
	}
	p, began := f.profile, f.members[0].first
	for _, s := range f.members {
		began = min(began, s.first)
	}
	apart := max(began-c.Since.UnixNano(), c.Since.UnixNano()-began)
	sameKind, sameTarget := family(c.Kind) == family(f.kind), c.Target == target && target != ""
	agent, share := commonest(p.hits, agentText)
	oneAgent := share >= 0.8
	each, usual := p.rate()/float64(len(f.members)), c.Rate/float64(c.Clients)
	if f.group {
		each = p.rate() / float64(p.clients)
	}
	switch {
	case !sameTarget && (!sameKind || family(c.Kind) == CredentialStuffing):
		return false
	case !f.group && !first.isNetwork() && each > 8*usual, c.Clients == 1 && usual > 8*each: // one is far faster than the others
		return false
	case apart <= max(2*minute, min(c.Idle/2, int64(2/p.rate())*second)):
		return !oneAgent || c.Agent == nil || *c.Agent == agent || len(f.members) == 1
	case c.Agent != nil && (oneAgent || f.group):
		return oneAgent && *c.Agent == agent
	}
	return sameKind && sameTarget && (c.Mark != nil || f.group) && c.expects(p.rate(), p.hits[len(p.hits)-1].at)
}

// expects reports whether further requests at a rate may be of the same attack. Only floods and young attacks grow fast.
func (c *incident) expects(rate float64, now int64) bool {
	return family(c.Kind) == Flood || now-c.Detected.UnixNano() < 10*minute || rate <= 5*c.Rate
}

func agentText(h *hit) string { return h.agent.text }

// attribute returns that of the members.
func (c *incident) attribute() string {
	for k := range c.members {
		return k.subject().Attribute
	}
	return ""
}

func (d *Detector) newIncident(f *finding, target string, now int64) *incident {
	p := f.profile
	last := p.hits[len(p.hits)-1].at
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %v", d.cfg.Domain, now, f.members[0].key.subject()))
	c := &incident{members: map[key]float64{}, Rate: p.rate(), Clients: max(p.clients, 1), Strong: now, Incident: Incident{
		ID: hex.EncodeToString(sum[:6]), Kind: f.kind, Severity: Warning, Open: true, Target: target,
		Since: timeOf(last), Until: timeOf(last), Detected: timeOf(now),
	}}
	if agent, share := commonest(p.hits, agentText); share >= 0.8 {
		c.Agent = &agent
	}
	least := otherIdle
	if family(f.kind) == Flood {
		least = floodIdle
	}
	c.Idle = min(max(int64(20/c.Rate)*second, least), 30*minute)
	switch {
	case f.remark:
		c.Severity = Info
	case family(f.kind) == Flood || f.kind == CredentialStuffing:
		c.Severity = Critical
	}
	c.Confidence = math.Round(100*(0.9-0.3/max(f.excess, 1)+0.1*d.unusual)) / 100
	if f.group {
		f.note("clients", float64(p.clients), d.usual.Domain[clientCount].at(now))
	} else if steady := p.regularity(); steady >= 0.5 { // people have about 0
		f.note("regularity of the gaps, 0 to 1", steady, 0)
	}
	if p.hasStatus > 0 && family(f.kind) == CredentialStuffing {
		f.note("share refused", p.refused, d.usual.Domain[wrongShare].at(now))
	}
	f.note("requests a second in the domain", d.figures[requestRate], d.usual.Domain[requestRate].at(now))
	if d.model.ready() {
		f.note("how unusual the domain is, 0 to 1", d.unusual, 0)
	}
	c.Evidence = f.evidence
	return c
}

func timeOf(at int64) time.Time { return time.Unix(0, at).UTC() }

// enlist makes a source a member of an incident, with the hits that lead up to now.
func (d *Detector) enlist(c *incident, s *source) {
	if d.claims[s.key] == nil && len(d.claims) < d.maxClaims() {
		d.claims[s.key], c.members[s.key], c.changed = c, 0, true
	}
	hits, next := s.hits, d.now
	if len(hits) >= sourceHits*3/4 { // it may have dropped some
		hits = since(d.history, s.first)
	}
	for _, h := range slices.Backward(hits) {
		if next-h.at > c.Idle && c.Mark == nil {
			break
		}
		switch {
		case h.named || !s.made(h):
		case Targets(c.Target, h.path.text):
			h.named, next = true, h.at
			c.count(h)
			if d.claims[s.key] == c {
				c.members[s.key] += h.weight
			}
		case h.from.bare():
			h.named = true
			c.stray(h)
		}
	}
}

func (c *incident) count(h *hit) {
	c.Checks += uint64(h.weight)
	c.onTarget += h.weight
	c.lately += h.weight
	c.Since, c.Until = timeOf(min(c.Since.UnixNano(), h.at)), timeOf(max(c.Until.UnixNano(), h.at))
}

// stray notes a member's hit beside the target. If those are many, the attack is on all paths.
func (c *incident) stray(h *hit) {
	if h.path.asset || family(c.Kind) == CredentialStuffing && c.Mark != nil {
		return
	}
	c.lately += h.weight
	if c.offTarget += h.weight; c.offTarget > max(c.onTarget/4, 50) {
		c.Target, c.Checks = "", c.Checks+uint64(c.offTarget)
	}
}

// claim counts a hit for the open incident that names it, and reports whether there is one.
func (d *Detector) claim(h *hit, keys []key) bool {
	for _, k := range keys {
		c := d.claims[k]
		switch {
		case c == nil:
			continue
		case c.Severity == Info && c.latestRound > 4*max(c.Rate*Round.Seconds(), floodRound):
			d.end(c) // a remark does not cover a job that has run wild
			return false
		case Targets(c.Target, h.path.text):
			c.latestRound += h.weight
			c.members[k] += h.weight
			c.count(h)
			return true
		case c.Mark != nil && !k.isNetwork() && (h.path.asset || h.user != 0 && !h.path.login || c.members[k] < 1):
			// It is an ordinary client after all.
			delete(d.claims, k)
			delete(c.members, k)
			c.changed = true
		default:
			c.members[k] -= h.weight / 2
			c.stray(h)
			return true
		}
	}
	return false
}

// follow ends an incident that has lost its pace, or brings it up to date.
func (d *Detector) follow(c *incident, now int64) {
	if c.Mark != nil {
		d.recruit(c, now)
	}
	if c.lately >= max(c.Rate*float64((now-c.Strong)/second)/10, 1) {
		c.Strong, c.lately = now, 0
	}
	if c.changed && len(c.members) > 0 {
		c.Subjects, c.changed = d.subjectsOf(c), false
	}
	// A flood that rises slowly is first taken for something milder.
	rises := c.latestRound >= max(2*floodRound, 3*c.Rate*Round.Seconds()) && c.Severity != Info
	if rises && (c.Kind == Scraping || c.Kind == SlowDrip) {
		c.Kind, c.Severity, c.Idle = Flood, Critical, floodIdle
		risen := Evidence{"requests a second since then", c.latestRound / Round.Seconds(), math.Round(c.Rate)}
		c.Evidence = append(slices.Clone(c.Evidence), risen)
	}
	if family(c.Kind) == Flood {
		if c.Kind = Flood; len(c.Subjects) >= groupClients || len(c.members) > 256 && c.Subjects[0].Attribute != ClientIP {
			c.Kind = DistributedFlood
		}
	}
	c.latestRound = 0
	if now-c.Strong >= c.Idle || len(c.members) == 0 {
		d.end(c)
	}
}

func (d *Detector) end(c *incident) {
	for k := range c.members {
		delete(d.claims, k)
	}
	d.open = slices.DeleteFunc(d.open, func(other *incident) bool { return other == c })
	if c.Open = false; len(c.Subjects) > 0 { // one without subjects was never shown
		d.ended = append(d.ended, c.shown())
	}
}

func (c *incident) shown() Incident {
	in := c.Incident
	in.Since, in.Until = in.Since.Truncate(time.Second), in.Until.Add(time.Second-1).Truncate(time.Second)
	return in
}
