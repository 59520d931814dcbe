package detect

import (
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/attack/rules"
)

const (
	markShare    = 0.4 // of the requests must have a trait; a form may be fetched before each is sent
	leastRepeats = 3   // fewer requests do not tell a member from a visitor
)

// A mark is what the clients of a distributed attack have in common, besides being new strangers.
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

// fits reports whether a hit has the mark, and is free for an incident of a rank.
func (m *mark) fits(h *hit, r rank) bool {
	return h.rank < r && (h.from.stranger() || m.Bots && h.from.strangerOrBot()) && m.covers(h) &&
		(m.Agent == nil || *m.Agent == h.agent.text) && (!m.Logins || h.login)
}

// suspects returns the clients of hits that ask as often as the mark says, and for little else. On an API, ordinary
// clients may be strangers too, and only this tells them apart.
func (m *mark) suspects(hits []*hit, now int64) []*source {
	return slices.DeleteFunc(clientsOf(hits), func(s *source) bool {
		var covered, lately, all float64
		for _, h := range s.hits {
			all, covered = all+h.weight, covered+h.weightIf(m.covers(h))
			if m.covers(h) && now-h.at <= m.Span {
				lately += h.weight
			}
		}
		return covered < markShare*all || lately < m.Repeats
	})
}

// typical returns how many requests the client of a typical hit has made: the median over the hits. In a
// sample, the first hit of a client counts once, since its weight may stand for other clients.
func typical(hits []*hit) float64 {
	made, half := map[*source]float64{}, 0.0
	for _, h := range hits {
		weight := max(h.weightIf(made[h.from] > 0), 1)
		made[h.from], half = made[h.from]+weight, half+weight/2
	}
	counts := slices.Sorted(maps.Values(made))
	for ; half >= counts[0]; counts = counts[1:] {
		half -= counts[0]
	}
	return counts[0]
}

// choose finds the mark of a group, and makes the clients that have it the members.
func (f *finding) choose(shape string, span, now int64) {
	m := &mark{Shape: shape, Span: span, Usual: f.usual, Bots: f.share(func(h *hit) bool { return h.bot }) > markShare}
	m.Logins = f.figures[rules.Logins] >= markShare*f.requests
	if text, share := commonest(f.hits, agentText); share >= farMost {
		m.Agent = &text
	}
	each := f.figures[rules.PerClient]
	m.Pace = 1 + paceSlack*each*Round.Seconds()/f.figures[rules.Seconds]
	if each > leastRepeats {
		m.Repeats = max(min(each, keptHits)/2, leastRepeats) // a source keeps only its latest hits
	}
	f.mark = m
	f.members = m.suspects(slices.DeleteFunc(slices.Clone(f.hits), func(h *hit) bool { return !m.fits(h, f.rank()) }), now)
}

// firstLook is how long the rules may look at a new client before an incident without an agent to tell by takes it.
const firstLook = 3 * round

// recruit adds the clients that have an incident's mark and came after it began, while they are far more than usual.
func (d *Detector) recruit(c *incident, now int64) {
	m, span := c.Mark, c.Idle/2
	var hits []*hit
	var weight, latest float64
	for _, h := range since(d.history, now-span) {
		if !m.fits(h, c.rank()) || h.from.first < c.Since.UnixNano()-minute || d.isQuiet(h) {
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
	attribute := c.attribute()
	namesNoClient := attribute == "" || attribute == UserAgent || attribute == Path // a restored incident has only its subjects
	for _, s := range m.suspects(hits, now) {
		if namesNoClient || attribute == s.key.subject().Attribute {
			d.enlist(c, s)
		}
	}
}
