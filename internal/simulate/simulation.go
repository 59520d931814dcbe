package simulate

import (
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/needs"
	"github.com/weir-io/weir/internal/limiter/borrow"
	"github.com/weir-io/weir/internal/limiter/request"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
)

// An Answer is what became of one request.
type Answer uint8

// The answers.
const (
	Allowed   Answer = iota + 1
	Denied           // a limit had no room
	Undecided        // no limit refused, but one had no memory for its bucket
	Refused          // a node would refuse the request as malformed
)

// A Request is one request of the past, of one hit.
type Request struct {
	Domain     string
	Attributes []policy.Attribute
	Time       int64 // nanoseconds since the Unix epoch; not before that of the request before
	// Stamp is the time that the log has, if Time is a guess within its second. 0 = Time
	// is known. The guess is used only if a limit may live within a second.
	Stamp int64
}

// A Simulation replays requests through policies and buckets of its own.
type Simulation struct {
	snapshot *policy.Snapshot
	records  policy.Records // nil = none
	checker  request.Checker
	choice   policy.Choice
	store    timeline
	// stamped decides every request at its stamp, for policies whose limits live within a
	// second; its store is nil if there are none.
	stamped timeline
	memory  int64 // bytes for the buckets of both timelines
	charges []bucket.Charge
	from    []int // winner of each charge
	tallies []tally
	lacking lacking
	totals  Result

	geography  policy.Geography   // nil = none
	attributes []policy.Attribute // memory of derived
	byAgent    bool               // whether a policy names one of agentAttributes
	reader     policy.Reader
}

// A timeline is buckets and what they said to the request at hand.
type timeline struct {
	store    *bucket.Store
	statuses []bucket.Status
	charges  []bucket.Charge // of the first round
	parts    []borrow.Part
}

// tally is what one policy did so far.
type tally struct {
	requests, denied, undecided int64
	borrowed                    int64
	stamped                     int64   // denied if requests come at their stamps
	limits                      []int64 // denied by each limit
	lacks                       []int64 // by place in the policy's key
	keys                        busiest
}

// New returns a Simulation of documents, one a domain, and of what is known of clients and
// lists; records may be nil. memory bounds its buckets in bytes.
func New(docs []*document.Document, records policy.Records, memory int64) (*Simulation, error) {
	// A key without memory passes and is counted. The fail modes are those of a node.
	docs = slices.Clone(docs)
	for i, d := range docs {
		open := *d
		open.Policies = slices.Clone(d.Policies)
		for j := range open.Policies {
			open.Policies[j].FailMode = bucket.FailOpen
		}
		docs[i] = &open
	}
	snapshot, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
	if err != nil {
		return nil, fmt.Errorf("compile policies: %w", err)
	}
	s := &Simulation{snapshot: snapshot, records: records, tallies: make([]tally, len(snapshot.Policies)), lacking: newLacking(snapshot)}
	s.byAgent = len(needs.Of(snapshot, agentAttributes...)) > 0
	s.memory, s.store.store = memory, bucket.NewStore(bucket.Config{Memory: memory})
	if slices.ContainsFunc(snapshot.Policies, withinSecond) || hasOwnLimits(records) {
		s.spread()
	}
	for i, p := range snapshot.Policies {
		s.tallies[i].limits = make([]int64, len(p.Limits))
		s.tallies[i].lacks = make([]int64, len(p.Spec().Key))
	}
	return s, nil
}

// spread has requests decided both at their guessed times and at their stamps. It is called before
// the first step.
func (s *Simulation) spread() {
	if s.stamped.store == nil {
		half := bucket.Config{Memory: s.memory / 2}
		s.store.store, s.stamped.store = bucket.NewStore(half), bucket.NewStore(half)
	}
}

// hasOwnLimits reports whether a client has limits of its own, which may live within a second.
func hasOwnLimits(known policy.Records) bool {
	table, _ := known.(*records.Table)
	for range table.ClientsWithLimits("") {
		return true
	}
	return false
}

// withinSecond reports whether a limit of a policy fills and empties within a second, so
// that the place of a request in its second decides.
func withinSecond(p *policy.CompiledPolicy) bool {
	return slices.ContainsFunc(p.Limits, func(l policy.CompiledLimit) bool {
		n := &l.Rule.Limit
		switch {
		case n.Algorithm == bucket.Concurrency || n.Count == 0 || n.Calendar != 0:
			return false
		case n.Algorithm == bucket.TokenBucket || n.Algorithm == bucket.LeakyBucket:
			return float64(n.Burst)*float64(n.Period)/float64(n.Count) <= float64(time.Second)
		}
		return n.Period <= time.Second
	})
}

// Step replays one request. A client_ip among its attributes is brought to its one
// spelling.
func (s *Simulation) Step(r Request) Answer {
	s.totals.Requests++
	if s.stamped.store == nil && r.Stamp != 0 {
		r.Time = r.Stamp
	}
	if s.checker.Check(r.Domain, r.Attributes) != nil {
		s.totals.Refused++
		return Refused
	}
	s.snapshot.Choose(policy.Facts{Now: r.Time, Records: s.records, Geography: s.geography}, r.Domain, r.Attributes, &s.choice)
	if s.choice.Access == policy.Block {
		s.totals.Denied++
		s.totals.DeniedAtOnce++
		return Denied
	}
	enforcing, ok := s.charge(r.Attributes)
	if !ok {
		s.totals.Refused++
		return Refused
	}
	r.Attributes = s.derived(r)
	s.lacking.count(s.tallies, r.Domain, r.Attributes)
	for _, p := range s.choice.Unlimited {
		s.tallies[p.Ordinal].requests++
	}
	answer := s.store.take(r.Time, s.charges, s.limitOf)
	s.count(answer, enforcing)
	s.add(r)
	if s.stamped.store != nil {
		stamp := r.Stamp
		if stamp == 0 {
			stamp = r.Time
		} else {
			s.totals.Guessed++
		}
		if s.stamped.take(stamp, s.charges, s.limitOf) == Denied {
			s.totals.DeniedAtOnce++
		}
		s.addStamped()
	}
	return answer
}

// charge makes the charges of the winners and reports whether one enforces. ok is false if
// the request does not say what it costs.
func (s *Simulation) charge(attributes []policy.Attribute) (enforcing, ok bool) {
	s.charges, s.from = s.charges[:0], s.from[:0]
	for i := range s.choice.Winners {
		w := &s.choice.Winners[i]
		enforcing = enforcing || !w.Shadow
		for j := range w.Limits {
			hits, err := w.Limits[j].Hits(1, attributes)
			if err != nil {
				return false, false
			}
			s.charges = append(s.charges, bucket.Charge{Hash: w.Hash, Rule: w.Limits[j].Rule, Hits: hits, Shadow: w.Shadow, Leave: w.Leave})
			s.from = append(s.from, i)
		}
	}
	return enforcing, true
}

// take charges the buckets and says what became of the request.
func (t *timeline) take(now int64, charges []bucket.Charge, source borrow.Source) Answer {
	for len(t.statuses) < len(charges) {
		t.statuses = append(t.statuses, bucket.Status{})
	}
	if len(charges) == 0 {
		return Allowed
	}
	if allowed := t.decide(now, charges, source); !allowed {
		return Denied
	}
	for i := range charges {
		if !charges[i].Shadow && t.statuses[i].Degraded != 0 {
			return Undecided
		}
	}
	return Allowed
}

// count adds an answer to the totals.
func (s *Simulation) count(answer Answer, enforcing bool) {
	switch {
	case answer == Denied:
		s.totals.Denied++
		return
	case answer == Undecided:
		s.totals.Undecided++
		return
	case enforcing:
	case s.choice.Exempt || s.choice.Access == policy.Allow:
		s.totals.Exempt++
	default:
		s.totals.NoPolicy++
		if !s.choice.Known {
			s.totals.UnknownDomain++
		}
	}
	s.totals.Allowed++
}

// add adds what each winner said to its tally.
func (s *Simulation) add(r Request) {
	at := 0
	for i := range s.choice.Winners {
		w := &s.choice.Winners[i]
		t := &s.tallies[w.Policy.Ordinal]
		denied, undecided := false, false
		for limit := 0; at < len(s.from) && s.from[at] == i; at, limit = at+1, limit+1 {
			switch status := &s.store.statuses[at]; {
			case !status.Allowed:
				denied = true
				t.limits[limit]++
			case status.Degraded != 0:
				undecided = true
			case s.store.parts[at].Borrowed:
				t.borrowed++
			}
		}
		t.requests++
		switch {
		case denied:
			t.denied++
		case undecided:
			t.undecided++
		}
		t.keys.count(w.Hash, denied, func() string { return keyName(w.Policy.Spec(), r.Domain, r.Attributes) })
	}
}

// addStamped adds what each winner said at the request's stamp.
func (s *Simulation) addStamped() {
	for i := range s.choice.Winners {
		for at := range s.from {
			if s.from[at] == i && !s.stamped.statuses[at].Allowed {
				s.tallies[s.choice.Winners[i].Policy.Ordinal].stamped++
				break
			}
		}
	}
}
