package detect

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/attack/rules"
)

// maxOpen is the most open incidents of a domain. Further findings wait for room.
const maxOpen = 32

// How long an attack must pause, at least, for its incident to end.
const (
	floodIdle = minute
	otherIdle = 10 * minute
)

const (
	maxIdle   = 30 * minute
	idleGaps  = 20         // a slow attack has ended after so many of its usual gaps
	otherPace = 8          // clients whose paces differ by this factor are not of one attack
	together  = 2 * minute // attacks that begin within this time may be one
)

// An incident is an open [Incident], and what it takes to follow it.
type incident struct {
	Incident
	Mark    *mark   `json:"mark"`    // nil if it has no more members than rules name
	Agent   *string `json:"agent"`   // that most of its first requests had; nil for none
	Idle    int64   `json:"idle"`    // after how long without its pace it ends
	Rate    float64 `json:"rate"`    // requests a second when it was raised
	Clients int     `json:"clients"` // that made that rate
	Strong  int64   `json:"strong"`  // when it last had a tenth of that

	members   map[key]float64 // with their requests at the target, less half of their others
	changed   bool            // members are not those of Subjects
	lately    float64         // requests since Strong
	onTarget  float64
	offTarget float64
	latest    source // the latest hits of all members

	// lastUser has the user that each member of an alarm has named last, and switches counts the changes.
	lastUser map[key]uint32
	switches float64
	// wentOn has the members of an alarm that were served beside its target.
	wentOn map[key]bool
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
	f.members = slices.DeleteFunc(f.members, func(s *source) bool {
		c := d.claims[s.key]
		return d.quiet[s.key] > now || c != nil && c.rank() >= f.rank()
	})
	counted := f.mark == nil && f.share(func(h *hit) bool { return h.rank >= f.rank() }) > most
	if len(f.members) == 0 || counted || slices.ContainsFunc(f.hits, d.isQuiet) {
		return
	}
	f.keepOneAttribute()
	target := f.target()
	i := slices.IndexFunc(d.open, func(c *incident) bool { return c.takes(f, target) })
	if i < 0 {
		if len(d.open) >= maxOpen && (f.severity == Info || !d.dropRemark()) {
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
	if f.kind == Flood && f.severity != Info {
		d.pending = nil
	}
}

// keepOneAttribute keeps the members that have the commonest attribute, since a response matches only one. The others
// may become an incident of their own in a later round.
func (f *finding) keepOneAttribute() {
	counts, kept := map[string]int{}, ""
	for _, s := range f.members {
		if counts[s.key.attribute]++; counts[s.key.attribute] > counts[kept] {
			kept = s.key.attribute
		}
	}
	f.clients = max(f.clients-len(f.members)+counts[kept], 1)
	f.members = slices.DeleteFunc(f.members, func(s *source) bool { return s.key.attribute != kept })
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
	if f.rank() != c.rank() || f.rank() == rateRemark && (f.mark == nil || c.Mark == nil) || first.subject().Attribute != c.attribute() {
		return false
	}
	if net, ok := first.wider(); ok && f.mark == nil {
		for k := range c.members {
			if around, _ := k.wider(); around == net || k == net || around == first {
				return true
			}
		}
	}
	rate, began := f.figures[rules.MeanRate], f.members[0].first
	for _, s := range f.members {
		began = min(began, s.first)
	}
	apart := max(began-c.Since.UnixNano(), c.Since.UnixNano()-began)
	sameKind, sameTarget := family(c.Kind) == family(f.kind), c.Target == target && target != ""
	agent, share := commonest(f.hits, agentText)
	oneAgent := share >= farMost
	each, usual := rate/float64(len(f.members)), c.Rate/float64(c.Clients)
	if f.mark != nil {
		each = rate / float64(f.clients)
	}
	otherTarget := !Targets(c.Target, target) && !Targets(target, c.Target)
	switch {
	case (f.kind == Flood || f.severity == Info) && otherTarget && (f.mark == nil || c.Mark == nil):
		return false
	case !sameTarget && (!sameKind || family(c.Kind) == CredentialStuffing || f.kind != Flood && f.kind != c.Kind):
		return false
	case f.mark == nil && !first.isNetwork() && each > otherPace*usual, c.Clients == 1 && usual > otherPace*each:
		return false
	case apart <= max(together, min(c.Idle/2, int64(2/rate)*second)):
		return !oneAgent || c.Agent == nil || *c.Agent == agent || len(f.members) == 1
	case c.Agent != nil && (oneAgent || f.mark != nil):
		return oneAgent && *c.Agent == agent
	}
	return sameKind && sameTarget && (c.Mark != nil || f.mark != nil) && c.expects(rate, f.hits[len(f.hits)-1].at)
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
	last := f.hits[len(f.hits)-1].at
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %v", d.cfg.Domain, now, f.members[0].key.subject()))
	c := &incident{Rate: f.figures[rules.MeanRate], Clients: f.clients, Strong: now, Incident: Incident{
		ID: hex.EncodeToString(sum[:6]), Open: true, Target: target,
		Since: timeOf(last), Until: timeOf(last), Detected: timeOf(now),
	}}
	if agent, share := commonest(f.hits, agentText); share >= farMost {
		c.Agent = &agent
	}
	c.makeMaps()
	d.classify(c, f)
	return c
}

func (c *incident) makeMaps() {
	c.members, c.lastUser, c.wentOn = map[key]float64{}, map[key]uint32{}, map[key]bool{}
}

// classify gives an incident the rule and the evidence of a finding.
func (d *Detector) classify(c *incident, f *finding) {
	c.Kind, c.Severity, c.Rule, c.Evidence = f.kind, f.severity, f.rule.Name, d.evidence(f)
	c.Automatic = f.rule.Automatic && f.severity != Info
	least := otherIdle
	if f.kind == Flood {
		least = floodIdle
	}
	c.Idle = min(max(int64(idleGaps/c.Rate)*second, least), maxIdle)
	// The score is 0.6 at the rule's first bound and nears 1 far above it.
	size := f.rule.Bounds[0]
	c.Confidence = math.Round(100-40*size.Value/max(f.figures[size.Figure], leastUsual)) / 100
}

// escalate applies the rules to the latest requests of a warning: an attack that rises slowly first matches a mild rule.
func (d *Detector) escalate(c *incident) {
	hits := since(c.latest.hits, d.now-minute)
	if c.Severity == Info || c.Automatic || c.latest.counted != d.rounds || len(hits) < leastHits {
		return
	}
	f := &finding{scope: rules.Source, rate: c.latest.rate()}
	if c.Mark != nil {
		f.scope, f.usual = rules.Group, c.Mark.Usual
	}
	d.measure(f, hits)
	f.figures[rules.ClientRate] /= float64(max(len(c.members), c.Clients))
	f.figures[rules.Nonstop] = timeOf(d.now).Sub(c.Since).Seconds()
	if c.Mark != nil {
		f.figures[rules.UsersEach] = 1 + c.switches/float64(max(len(c.members), 1))
	}
	if !d.match(f) || d.isRetry(f) {
		return
	}
	worse := f.severity == Critical || f.severity == Warning && f.kind == Flood && c.Kind == Scraping
	if f.rule.Automatic && f.severity != Info || c.Severity == Warning && worse {
		f.clients = len(c.members)
		d.classify(c, f)
	}
}

// relent turns an alarm into a remark once its clients turn out to be a crowd, if its rule excludes crowds.
func (d *Detector) relent(c *incident) {
	for _, r := range d.rules {
		for _, b := range r.Bounds {
			if r.Name == c.Rule && b.Figure == rules.GoOn && float64(len(c.wentOn)) > b.Value*float64(len(c.members)) {
				c.Severity, c.Rule = Info, rules.Crowded
				c.Evidence = slices.DeleteFunc(slices.Clone(c.Evidence), func(e Evidence) bool {
					return e.What != evidenceNames[rules.Rate] && e.What != evidenceNames[rules.TimesDomain]
				})
			}
		}
	}
}

func timeOf(at int64) time.Time { return time.Unix(0, at).UTC() }

// enlist makes a source a member of an incident, with the hits that lead up to now.
func (d *Detector) enlist(c *incident, s *source) {
	r, room := c.rank(), d.maxClaims()
	if lower := d.claims[s.key]; lower != nil && lower.rank() < r {
		if lower.Mark != nil && c.Mark == nil {
			d.release(lower, s.key)
		} else {
			if len(c.members) == 0 && len(c.Subjects) == 0 { // the new incident goes on under the id of the remark
				c.ID, lower.Subjects = lower.ID, nil
			}
			d.end(lower)
		}
	}
	if r != alarm {
		room /= 2 // remarks leave room for alarms
	}
	if d.claims[s.key] == nil && len(d.claims) < room {
		d.claims[s.key], c.members[s.key], c.changed = c, 0, true
	}
	hits, next := s.hits, d.now
	if len(hits) >= keptHits { // it may have dropped some
		hits = since(d.history, s.first)
	}
	for _, h := range slices.Backward(hits) {
		if next-h.at > c.Idle && c.Mark == nil {
			break
		}
		switch {
		case h.rank >= r || !s.made(h):
		case c.Kind == Flood && c.Mark == nil && h.at < d.now-firstLook && h.from.first < max(d.met, d.now-newFor):
			// The earlier requests of a known client are not a part of its flood.
		case Targets(c.Target, h.path.text):
			h.rank, next = r, h.at
			c.count(h)
			if d.claims[s.key] == c {
				c.members[s.key] += h.weight
			}
		case r != rateRemark && h.from.stranger():
			h.rank = r
			c.stray(h)
		}
	}
}

// release takes a member out of an incident.
func (d *Detector) release(c *incident, k key) {
	delete(d.claims, k)
	delete(c.members, k)
	delete(c.lastUser, k)
	c.changed = true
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

// claim counts a hit for the open incidents that name it, and gives it their rank. A remark hides nothing from the
// rules for alarms, or from the baselines.
func (d *Detector) claim(h *hit, keys []key) {
	for _, k := range keys {
		c := d.claims[k]
		if c == nil || h.rank >= c.rank() {
			continue
		}
		onTarget, grouped := Targets(c.Target, h.path.text), c.Mark != nil && !k.isNetwork()
		if !onTarget && c.Mark != nil && c.rank() == alarm && h.served() && len(c.wentOn) < 2*MaxSubjects {
			c.wentOn[k] = true
		}
		switch {
		case onTarget:
			c.members[k] += h.weight
			c.count(h)
		case c.rank() == rateRemark:
			continue
		case grouped && (h.path.asset || h.user != 0 && !h.path.login || c.members[k] < 1):
			d.release(c, k) // it is an ordinary client after all
			continue
		default:
			c.members[k] -= h.weight / 2
			c.stray(h)
		}
		h.rank = c.rank()
		if h.named() && onTarget {
			c.keep(h, k, d.rounds)
		}
	}
}

// keep records a member's hit for [Detector.escalate].
func (c *incident) keep(h *hit, k key, number int64) {
	h.from, c.latest.number, c.latest.first = &c.latest, 1, h.at
	c.latest.add(h, number)
	if !h.login || h.user == 0 {
		return
	}
	if last := c.lastUser[k]; last != 0 && last != h.user {
		c.switches++
	}
	c.lastUser[k] = h.user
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
	d.escalate(c)
	d.relent(c)
	if family(c.Kind) == Flood {
		if c.Kind = Flood; len(c.Subjects) >= groupClients || len(c.members) > 256 && c.Subjects[0].Attribute != ClientIP {
			c.Kind = DistributedFlood
		}
	}
	learned := c.rank() == rateRemark && now-c.Detected.UnixNano() >= paceMemory
	if now-c.Strong >= c.Idle || len(c.members) == 0 || learned {
		d.end(c)
	}
}

func (d *Detector) end(c *incident) {
	for k := range c.members {
		if delete(d.claims, k); c.Severity != Info {
			delete(d.sources, k) // an attack does not make its clients known ones
		}
	}
	d.open = slices.DeleteFunc(d.open, func(other *incident) bool { return other == c })
	if c.Open = false; len(c.Subjects) > 0 { // one without subjects was never shown
		d.ended = append(d.ended, c.shown())
	}
}

func (c *incident) shown() Incident {
	in, accused := c.Incident, len(c.members)
	if c.Mark == nil { // a member may be a network
		accused = max(accused, c.Clients)
	}
	in.Evidence = append([]Evidence{{What: rules.Accused, Value: float64(max(accused, len(c.Subjects)))}}, c.Evidence...)
	in.Since, in.Until = in.Since.Truncate(time.Second), in.Until.Add(time.Second-1).Truncate(time.Second)
	return in
}
