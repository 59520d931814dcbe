package incidents

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	maxIncidents = 200
	keepFor      = 7 * 24 * time.Hour
	lostAfter    = time.Minute // an open incident ends if its detector does not name it for so long
	// Once a board has wholeBytes, further incidents have only fewSubjects and no document. So it stays under 4 MiB.
	wholeBytes  = 1536 << 10
	fewSubjects = 10
	tellTime    = 2 * time.Second
	// The last minutes of all domains share a quarter of the memory, but each may have leastRecent bytes.
	leastRecent = 1 << 20
)

var severities = []string{string(detect.Critical), string(detect.Warning), string(detect.Info)}

// A judge is the leader's work in one term. It belongs to the holder of the Tracker's turn.
type judge struct {
	*Tracker
	term        uint64
	now, judged time.Time
	members     int
	recentRoom  int64 // bytes of each domain's last minutes
	missing     []string
	domains     map[string]*domain
	cases       map[string]*incident // by id
	quiet       map[string]time.Time // as in a board
}

// An incident is what the judge keeps of one.
type incident struct {
	*weirv1.Incident
	found           *detect.Incident // as its detector has last named it; nil unless it is open
	seen, simulated time.Time
	covered         int    // how many subjects it had when its response began
	target          string // and which target
}

func (c *incident) subjects() (all []detect.Subject) {
	for _, s := range c.GetSubjects() {
		all = append(all, detect.Subject{Attribute: s.GetAttribute(), Value: s.GetValue()})
	}
	return all
}

// lead runs work once it is this caller's turn, and reports false if this node does not lead or ctx ends first.
func (t *Tracker) lead(ctx context.Context, work func(*judge)) bool {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return false
	}
	term := t.cfg.Store.Term()
	if !t.cfg.Store.Leading() || t.blind() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.judge, t.forgotten = nil, nil
		return false
	}
	now := time.Unix(0, t.cfg.Clock.Now())
	if t.judge == nil || t.judge.term != term {
		t.judge = t.takeOver(ctx, term, now)
	}
	t.judge.now = now
	t.judge.forget()
	work(t.judge)
	return true
}

// takeOver returns a judge that goes on from the newest board of any member.
func (t *Tracker) takeOver(ctx context.Context, term uint64, now time.Time) *judge {
	for _, b := range watch.AskRaw(ctx, t.asker, boardTopic, nil, decodeBoard).Of {
		t.adopt(b)
	}
	b := t.current()
	j := &judge{
		Tracker: t, term: term, now: now, judged: b.Judged, missing: b.Missing,
		domains: map[string]*domain{}, cases: map[string]*incident{}, quiet: map[string]time.Time{},
	}
	maps.Copy(j.quiet, b.Quiet)
	for _, m := range b.incidents {
		j.cases[m.GetId()] = &incident{Incident: proto.CloneOf(m), seen: now}
	}
	return j
}

// Round judges the checks since the last round and answers what it finds, if this node leads.
func (t *Tracker) Round(ctx context.Context) {
	t.lead(ctx, func(j *judge) {
		events := j.gather(ctx)
		if j.detect(ctx, events) {
			j.hand(ctx) // the next leader must know each incident that has an emergency
		}
		for _, c := range j.sorted() {
			j.respond(ctx, c)
		}
		j.shrink()
		j.hand(ctx)
	})
}

// gather returns the events of each domain in the order of their times, by the leader's clock. Those that are
// older than the round are left out: they would look like a burst.
func (j *judge) gather(ctx context.Context) map[string][]detect.Event {
	got := watch.AskRaw(ctx, j.asker, sampleTopic, strconv.AppendInt(nil, int64(j.members), 10), validSample)
	j.members, j.missing = len(got.Nodes)+len(got.Missing), got.Missing
	events, now := map[string][]detect.Event{}, j.now.UnixNano()
	from := now - int64(detect.Round)
	if last := j.judged.UnixNano(); last > from && last < now {
		from = last
	}
	for _, sample := range got.Of {
		behind := now - int64(wire.Uint64(sample))
		for r := range records(sample[8:]) {
			if e := r.event(); e.At+behind >= from-int64(time.Second) {
				e.At = min(max(e.At+behind, from), now-1)
				events[r.domain()] = append(events[r.domain()], e)
			}
		}
	}
	for _, all := range events {
		slices.SortStableFunc(all, func(a, b detect.Event) int { return cmp.Compare(a.At, b.At) })
	}
	return events
}

// detect feeds the detectors, and reports whether an incident has begun.
func (j *judge) detect(ctx context.Context, events map[string][]detect.Event) (raised bool) {
	for name := range events {
		if d := j.admit(name); d != nil {
			d.used = j.now
		}
	}
	j.recentRoom = max(j.cfg.Memory/4/int64(max(len(events), 1)), leastRecent)
	attacked := map[string]bool{}
	for _, c := range j.cases {
		if c.GetState() == Open {
			attacked[c.GetDomain()] = j.admit(c.GetDomain()) != nil
		}
	}
	for name, d := range j.domains {
		if len(events[name])+len(d.forget)+len(d.quiet)+len(d.open) == 0 && !attacked[name] {
			continue
		}
		found, err := j.step(ctx, name, d, events[name])
		if err != nil && ctx.Err() == nil {
			j.cfg.Logger.Error("the checks of a domain were not evaluated for attacks", "domain", name, "err", err,
				condition.Repeats)
		}
		for i := range found {
			raised = j.note(name, &found[i]) || raised
		}
	}
	for _, c := range j.cases {
		if c.GetState() == Open && j.now.Sub(c.seen) >= lostAfter {
			c.State, c.found = Ended, nil
			j.cfg.Logger.Warn("incident ended: its detector has lost it", "incident", c.GetId(), "domain", c.GetDomain(),
				condition.Event)
		}
	}
	if j.stuck.Load() < maxStuck {
		j.judged = j.now
	}
	return raised
}

// note takes what a detector says of an incident, and reports whether that is new.
func (j *judge) note(domain string, in *detect.Incident) (raised bool) {
	c, m := j.cases[in.ID], respond.Incident(domain, in)
	log := j.cfg.Logger.With("incident", in.ID, "domain", domain, "kind", in.Kind, "severity", in.Severity, "checks", in.Checks)
	switch {
	case c == nil:
		if c = (&incident{Incident: m}); !j.makeRoom(c) {
			return false
		}
		j.cases[in.ID], raised = c, true
		j.metrics.incidents.WithLabelValues(m.GetKind()).Inc()
		if in.Severity == detect.Info {
			log.Info("incident began", "subjects", len(in.Subjects))
		} else {
			log.Warn("incident began", "subjects", len(in.Subjects), condition.Event) // the doctor lists open incidents itself
		}
	case c.GetState() == Dismissed:
		return false
	case m.GetSeverity() != c.GetSeverity():
		c.simulated = time.Time{}
		log.Warn("incident changed its severity", "was", c.GetSeverity(), condition.Event)
	case !in.Open && c.GetState() == Open:
		log.Info("incident ended")
	}
	m.Proposal, m.Checks = c.GetProposal(), max(m.GetChecks(), c.GetChecks()) // a detector's save may be a minute old
	if c.Incident, c.found, c.seen = m, nil, j.now; in.Open {
		c.found = in
	}
	return raised
}

// rank orders incidents by how much they are needed: those with a response in force, open alarms, false ones
// whose subjects are quiet, open remarks, and the rest.
func (j *judge) rank(c *incident) int {
	return slices.Index([]bool{
		c.GetProposal().GetState() == applied, c.GetState() == Open && c.GetSeverity() != string(detect.Info),
		j.quiet[c.GetId()].After(j.now), c.GetState() == Open, true,
	}, true)
}

// makeRoom reports whether there is room for a new incident, for which one that is needed less gives way.
func (j *judge) makeRoom(c *incident) bool {
	if len(j.cases) < maxIncidents {
		return true
	}
	last := slices.MaxFunc(slices.Collect(maps.Values(j.cases)), func(a, b *incident) int {
		return cmp.Or(j.rank(a)-j.rank(b), newest(a, b))
	})
	if j.rank(last) < j.rank(c) || j.rank(last) == j.rank(c) && last.GetState() == Open {
		return false
	}
	delete(j.cases, last.GetId())
	return true
}

func newest(a, b *incident) int {
	return cmp.Or(b.GetDetected().AsTime().Compare(a.GetDetected().AsTime()), cmp.Compare(a.GetId(), b.GetId()))
}

// sorted returns the open incidents, and then the others, each with the newest first.
func (j *judge) sorted() []*incident {
	over := map[string]int{Ended: 1, Dismissed: 1}
	return slices.SortedFunc(maps.Values(j.cases), func(a, b *incident) int {
		return cmp.Or(over[a.GetState()]-over[b.GetState()], newest(a, b))
	})
}

// hand gives a new board to all members. One that misses it gets that of the next round.
func (j *judge) hand(ctx context.Context) {
	j.forget()
	maps.DeleteFunc(j.quiet, func(id string, until time.Time) bool { return j.cases[id] == nil || j.now.After(until) })
	b, size := board{Term: j.term, Serial: j.current().Serial + 1, Judged: j.judged, Missing: j.missing, Quiet: j.quiet}, 0
	for _, c := range j.sorted() {
		if c.GetState() != Open && j.now.Sub(c.GetUntil().AsTime()) > keepFor {
			delete(j.cases, c.GetId())
			continue
		}
		if size += proto.Size(c.Incident); size > wholeBytes {
			if c.Subjects = slices.Clone(c.Subjects[:min(len(c.Subjects), fewSubjects)]); c.Proposal != nil {
				c.Proposal.Document = ""
			}
		}
		b.Packed = append(b.Packed, pack(c.Incident))
	}
	text, err := json.Marshal(b)
	if err != nil {
		j.cfg.Logger.Warn("incidents were not handed to the members", "err", err, condition.Repeats)
		return
	}
	j.tell(ctx, handTopic, text)
}

// pack encodes an incident. That fails only for texts that are not UTF-8, and labels are.
func pack(m *weirv1.Incident) []byte {
	b, _ := proto.Marshal(m)
	return b
}

func (j *judge) tell(ctx context.Context, topic string, message []byte) {
	ctx, cancel := context.WithTimeout(ctx, tellTime)
	defer cancel()
	j.cfg.Members.Gather(ctx, topic, message)
}
