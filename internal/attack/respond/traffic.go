package respond

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A client is an address, a user without one, or a user behind an address of the incident. What a subject did before
// the incident counts as a client of its own, since somebody else may have done it.
type client struct {
	addr    netip.Addr
	user    string
	earlier bool
}

// conduct is what a client did in the last minutes.
type conduct struct {
	named, ordinary uint64 // requests that the incident names, and successful ones that it does not
	before          bool   // it was active before the incident
	single          bool   // a subject names it alone
	resident        bool   // it shares an address with the attack: it is a user there, or was there before
}

// other reports whether a client is not taken for a part of the attack.
func (c *conduct) other() bool {
	return c.named == 0 || c.resident || !c.single && (c.before || c.looksOrdinary())
}

// looksOrdinary reports whether at least a quarter of a client's requests are ordinary.
func (c *conduct) looksOrdinary() bool { return 3*c.ordinary >= c.named }

// A request is an event with its client.
type request struct {
	*detect.Event
	by                *conduct
	suspect, onTarget bool // it has a subject; it has the target
	matches           bool // it has both
}

// traffic is the last minutes of a domain, divided into an attack and the other clients.
type traffic struct {
	requests []request
	others   uint64
	known    uint64 // 1 if a subject was active before the incident: an operator may still answer its attack
	since    int64
	// wide says that the incident is a distributed flood of addresses. Its subjects may include ordinary clients, whose
	// earlier requests then make it seem older than it is.
	wide     bool
	guesses  bool // the users at the target are those whose passwords are tried
	rotation bool // users from before it count both as the attack and as other clients: only an operator can tell
}

func newTraffic(in *detect.Incident, events []detect.Event) *traffic {
	t, subjects := &traffic{since: in.Since.UnixNano()}, newSubjects(in)
	if t.wide = in.Kind == detect.DistributedFlood && subjects.attribute == detect.ClientIP && len(in.Subjects) > 1; t.wide {
		t.since = max(t.since, floodStart(in, subjects, events))
	}
	t.guesses, t.rotation = subjects.victims, in.Kind == detect.KeyRotation
	served, all := map[string]uint64{}, uint64(0) // requests of the subjects
	known := map[string]bool{}                    // the users from before the incident
	for i := range events {
		e := &events[i]
		if e.At < t.since {
			known[e.User] = true
		}
		t.requests = append(t.requests, request{Event: e})
		if has, _ := subjects.have(e); has {
			all += weight(e)
			if guess := t.guesses && e.At >= t.since && detect.Targets(in.Target, e.Path); e.User != "" && e.Status != 401 && !guess {
				served[e.User] += weight(e)
			}
		}
	}
	clients := map[client]*conduct{}
	for i := range t.requests {
		r := &t.requests[i]
		has, single := subjects.have(r.Event)
		id := clientOf(r.Event)
		// A user who makes most of the subjects' requests is the attacker.
		resident := has && served[r.User] > 0 && 2*served[r.User] <= all && subjects.attribute != userAttribute(r.Event)
		if t.rotation && !known[r.User] {
			resident = false // it is one of the keys that the attack goes through
		}
		if id.earlier = single && !t.wide && r.At < t.since && !r.Denied; resident {
			id = client{user: r.User}
		}
		if clients[id] == nil {
			clients[id] = &conduct{resident: resident || id.earlier}
		}
		r.by, r.onTarget = clients[id], detect.Targets(in.Target, r.Path)
		r.suspect, r.matches = has, has && r.onTarget
		switch {
		case r.At < t.since:
			r.by.before = true
		case r.matches:
			r.by.named, r.by.single = r.by.named+weight(r.Event), single && !t.wide
		case r.Status < 400 && !r.Denied:
			r.by.ordinary += weight(r.Event)
		}
	}
	for id, c := range clients {
		if id.earlier {
			t.known = 1
		}
		if c.other() {
			t.others++
		}
	}
	return t
}

// floodStart returns when the subjects of a distributed flood began to send at least a tenth of what they sent before its
// detection. If the events show no such start, the flood is taken to have begun floodUnseen before its detection.
func floodStart(in *detect.Incident, subjects *subjects, events []detect.Event) int64 {
	const round = int64(detect.Round)
	latest := in.Detected.Add(-floodUnseen).UnixNano()
	sent, oldest := map[int64]uint64{}, latest/round // by round
	var busiest uint64
	for i := range events {
		e := &events[i]
		oldest = min(oldest, e.At/round)
		if has, _ := subjects.have(e); has && detect.Targets(in.Target, e.Path) {
			sent[e.At/round] += weight(e)
			if e.At < in.Detected.UnixNano() {
				busiest = max(busiest, sent[e.At/round])
			}
		}
	}
	for at := latest / round; at > oldest; at-- {
		if 10*sent[at] <= busiest {
			if at == latest/round {
				break
			}
			return at * round // this round may have the first few requests
		}
	}
	return latest
}

func clientOf(e *detect.Event) client {
	if e.Addr.IsValid() {
		return client{addr: e.Addr}
	}
	return client{user: e.User}
}

func weight(e *detect.Event) uint64 { return uint64(max(e.Weight, 1)) }

func userAttribute(e *detect.Event) string { return cmp.Or(e.UserAttribute, detect.User) }

// knowsBefore reports whether the last minutes reach back to before the attack.
func (t *traffic) knowsBefore() bool {
	return slices.ContainsFunc(t.requests, func(r request) bool { return r.by.before })
}

// matching reports whether any request that a proposal covers has a property.
func (t *traffic) matching(has func(request) bool) bool {
	return slices.ContainsFunc(t.requests, func(r request) bool { return r.matches && has(r) })
}

// carriedMost reports whether the subjects made most of the served requests before the incident, as a proxy does.
func (t *traffic) carriedMost() bool {
	bySuspects := map[bool]uint64{}
	for _, r := range t.requests {
		if r.At < t.since && r.Status < 400 && !r.Denied {
			bySuspects[r.suspect] += weight(r.Event)
		}
	}
	return bySuspects[true] > bySuspects[false]
}

// tolerated returns how many other clients a proposal may hit.
func (t *traffic) tolerated() uint64 { return t.others / 100 }

// proxy returns a reason if the subjects include inner addresses, and such addresses carry most requests.
func (t *traffic) proxy() string {
	var all, inner uint64
	var subject netip.Addr
	for _, r := range t.requests {
		all += weight(r.Event)
		if httpattr.Loopback.Contains(r.Addr) || httpattr.Private.Contains(r.Addr) {
			inner += weight(r.Event)
			if r.matches && !r.by.other() {
				subject = r.Addr
			}
		}
	}
	if !subject.IsValid() || 2*inner <= all {
		return ""
	}
	return "most requests come from loopback or private addresses such as " + subject.String() +
		", which may be a proxy with all clients behind it: trust the proxy, so that client_ip is the client's address"
}

// key returns, in YAML, what tells the clients of the attack apart.
func (t *traffic) key() string {
	for _, r := range t.requests {
		if r.matches && !r.Addr.IsValid() && r.User != "" {
			return strconv.Quote(userAttribute(r.Event))
		}
	}
	return "{client_ip: ipv6/64}"
}

// usualPeak returns the most requests in a minute of any other client but some of the busiest. It counts the
// requests that match, or all at the target.
func (t *traffic) usualPeak(wholeTarget bool, busiest uint64) uint64 {
	type window struct {
		by     *conduct
		minute int64
	}
	counts, peaks := map[window]uint64{}, map[*conduct]uint64{}
	for _, r := range t.requests {
		if (r.matches || wholeTarget && r.onTarget) && r.by.other() {
			w := window{r.by, r.At / int64(time.Minute)}
			counts[w] += weight(r.Event)
			peaks[r.by] = max(peaks[r.by], counts[w])
		}
	}
	sorted := slices.Sorted(maps.Values(peaks))
	if at := len(sorted) - 1 - int(busiest); at >= 0 {
		return sorted[at]
	}
	return 0
}

// simulate fills in the figures of p for a policy that admits a count in each fixed window of a minute.
func (t *traffic) simulate(s *policy.Snapshot, domain string, count uint64, p *weirv1.Proposal) {
	type window struct {
		key    any
		minute int64
	}
	var choice policy.Choice
	var attributes []policy.Attribute
	used, hit := map[window]uint64{}, map[*conduct]bool{}
	attacked := map[netip.Addr]bool{}
	for _, r := range t.requests {
		if r.matches && r.Addr.IsValid() && !r.by.other() {
			attacked[r.Addr] = true
		}
	}
	for _, r := range t.requests {
		attributes = appendAttributes(attributes[:0], r.Event)
		s.Choose(policy.Facts{Now: r.At}, domain, attributes, &choice)
		var denied uint64
		if len(choice.Winners) > 0 {
			w := window{choice.Winners[0].Hash, r.At / int64(time.Minute)}
			admitted := min(weight(r.Event), count-used[w])
			used[w], denied = used[w]+admitted, weight(r.Event)-admitted
		}
		if (!r.by.other() || t.rotation) && r.matches && r.At >= t.since {
			p.AttackChecks += weight(r.Event)
			p.AttackDenied += denied
		}
		// A resident shares the bucket that the attack empties, whatever the order of their requests was.
		if r.by.other() && (denied > 0 || r.by.resident && r.matches && attacked[r.Addr]) && !hit[r.by] {
			if hit[r.by] = true; len(p.Hit) < shownHit {
				p.Hit = append(p.Hit, subjectOf(r.Event))
			}
		}
	}
	p.OtherClients, p.OthersHit = t.others, uint64(len(hit))
}

// appendAttributes appends those of an event. Policies take an empty one for absent.
func appendAttributes(all []policy.Attribute, e *detect.Event) []policy.Attribute {
	if e.Addr.IsValid() {
		all = append(all, policy.Attribute{Key: detect.ClientIP, Value: e.Addr.String()})
	}
	return append(all, policy.Attribute{Key: userAttribute(e), Value: e.User},
		policy.Attribute{Key: detect.UserAgent, Value: e.Agent}, policy.Attribute{Key: detect.Path, Value: e.Path})
}

func subjectOf(e *detect.Event) *weirv1.IncidentSubject {
	if e.User != "" || !e.Addr.IsValid() {
		return &weirv1.IncidentSubject{Attribute: userAttribute(e), Value: valid(e.User)}
	}
	return &weirv1.IncidentSubject{Attribute: detect.ClientIP, Value: e.Addr.String()}
}
