package detect

import (
	"cmp"
	"slices"
)

// A mark is what the clients of a distributed attack have in common, besides being bare and new.
type mark struct {
	Shape   string  `json:"shape"`   // of the paths; "" for all
	Agent   *string `json:"agent"`   // nil if they have several
	Span    int64   `json:"span"`    // over which they were found
	Repeats float64 `json:"repeats"` // the fewest requests of one client in that span
	Pace    float64 `json:"pace"`    // the most requests a round of one client
	Bots    bool    `json:"bots"`
	Logins  bool    `json:"logins"`
	Usual   float64 `json:"usual"` // requests a second of ordinary clients that may fit
}

func (m *mark) covers(h *hit) bool { return m.Shape == "" || m.Shape == h.path.shape }

func (m *mark) fits(h *hit) bool {
	return !h.named && (h.from.bare() || m.Bots && h.from.bareOrBot()) && m.covers(h) &&
		(m.Agent == nil || *m.Agent == h.agent.text) && (!m.Logins || h.login)
}

// suspects returns the clients of hits that ask as often as the mark says, and for little else. On an API, ordinary
// clients are bare too, and only this tells them apart.
func (m *mark) suspects(hits []*hit, now int64) []*source {
	return slices.DeleteFunc(clientsOf(hits), func(s *source) bool {
		var covered, lately, all float64
		for _, h := range s.hits {
			all, covered = all+h.weight, covered+h.weightIf(m.covers(h))
			if m.covers(h) && now-h.at <= m.Span {
				lately += h.weight
			}
		}
		return covered < 0.4*all || lately < m.Repeats
	})
}

// typical returns how many requests the client of a typical hit has made: the median over the hits.
func typical(hits []*hit) float64 {
	made := map[*source]float64{}
	for _, h := range hits {
		made[h.from] += h.weight
	}
	sorted := slices.SortedFunc(slices.Values(hits), func(a, b *hit) int { return cmp.Compare(made[a.from], made[b.from]) })
	return made[sorted[len(sorted)/2].from]
}

// choose finds the mark of a group, and makes the clients that have it the members.
func (f *finding) choose(shape string, span, now int64) {
	p := f.profile
	m := &mark{Shape: shape, Span: span, Usual: f.usual, Bots: p.bots > 0.3, Logins: p.logins >= 0.3}
	if text, share := commonest(p.hits, agentText); share >= 0.8 {
		m.Agent = &text
	}
	each := typical(p.hits)
	m.Pace = 1 + 4*each*Round.Seconds()/p.seconds
	if each >= 4 {
		m.Repeats = max(each/2, 3)
	}
	f.mark = m
	f.members = m.suspects(slices.DeleteFunc(slices.Clone(p.hits), func(h *hit) bool { return !m.fits(h) }), now)
}

// firstLook is how long the rules may look at a new client before an incident without an agent to tell by takes it.
const firstLook = 3 * round

// recruit adds the clients that have an incident's mark and came after it began, while they are far more than usual.
func (d *Detector) recruit(c *incident, now int64) {
	m, span := c.Mark, c.Idle/2
	var hits []*hit
	var weight, latest float64
	for _, h := range since(d.history, now-span) {
		if !m.fits(h) || h.from.first < c.Since.UnixNano()-minute || d.isQuiet(h) {
			continue
		}
		weight, latest = weight+h.weight, latest+h.weightIf(now-h.at < firstLook)
		age := now - h.from.first
		fast := h.from.all > m.Pace*float64(age/round+1)
		if family(c.Kind) == Flood && (age > firstLook || m.Shape != "" && !fast) || m.Agent != nil || age > firstLook && !fast {
			hits = append(hits, h)
		}
	}
	if latest >= groupRequests/2 && !c.expects(latest/float64(firstLook/second), now) {
		return // another attack has begun
	}
	if weight < 3*m.Usual*float64(span/second)+2 && (m.Agent == nil && m.Repeats == 0 || now-c.Strong > 2*round) {
		return
	}
	for _, s := range m.suspects(hits, now) {
		d.enlist(c, s)
	}
}
