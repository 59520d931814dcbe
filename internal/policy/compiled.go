package policy

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// An Attribute is one name and value of a request. Values may be views of a
// buffer that its owner reuses: copy one to keep it.
type Attribute struct{ Key, Value string }

// A Secret keys the hash that spreads keys over partitions. It is born with the
// cluster and never changes.
type Secret [16]byte

// A CompiledLimit is one limit of a policy, ready to be charged.
type CompiledLimit struct {
	Name string
	Rule *bucket.Rule
	Cost document.Cost
	// Zone is that of the days on which the ledger books the limit. It is nil if the limit is not metered.
	Zone *time.Location
	// Tag, unless it is 0, tells the ledger the billing period of hits whose day does not.
	Tag int64
	// LedgerOnly is set if the hits of a report are booked, but do not count against the limit.
	LedgerOnly bool
}

// Hits returns what a request of some hits costs the limit. It is an error if an attribute
// says so and is not a valid number. With an error that wraps [ErrNoCost], the hits are valid too.
func (l *CompiledLimit) Hits(hits int64, attributes []Attribute) (int64, error) {
	if l.Cost.Fixed {
		return l.Cost.Hits, nil
	}
	if l.Cost.Attribute == "" {
		return hits, nil
	}
	if l.Cost.Weights != nil {
		return l.weighted(hits, attributes)
	}
	for i := range attributes {
		if a := &attributes[i]; a.Key == l.Cost.Attribute {
			n, err := strconv.ParseInt(a.Value, 10, 64)
			if err != nil || n < 0 || n > document.MaxCost {
				return 0, fmt.Errorf("%s: %q is what the request costs limit %q: send a whole number from 0 to %d", a.Key, a.Value, l.Name, int64(document.MaxCost))
			}
			return n, nil
		}
	}
	return hits, l.lacks(l.Cost.Attribute)
}

// A CompiledPolicy is one policy of a Snapshot.
type CompiledPolicy struct {
	Domain    string
	Name      string
	Mode      document.Mode
	Unlimited bool            // wins its group and charges nothing
	Limits    []CompiledLimit // in document order
	Ordinal   int             // dense number within its Snapshot, from 0; document order within a domain
	Arm       Arm             // Candidate if it is of the candidate of a rollout

	spec      *document.Policy
	scheduled bool // a policy of its group has a schedule
	leaves    bool // spec has LeaveFree
	borrows   bool // spec has Borrow
	eventual  bool // spec has Eventual
	// fewKeys is set if each bucket is of one client, and a client cannot invent further keys.
	fewKeys bool
	// sharedID is the id by which a record changes all policies that share it. It is empty if a policy has it as its name.
	sharedID string
	// months has the limits for each month that a client has brought. It is nil unless each bucket is of one client.
	months *sync.Map
	// periods has the limits of the clients whose calendars have changed. It is nil if months is.
	periods *sharedLimits
	// moved is nil unless an edit has changed the month of a metered limit.
	moved *movedCalendars
	// described is nil for an inline limit.
	described *described
}

// Spec returns the policy as it was written.
func (p *CompiledPolicy) Spec() *document.Policy { return p.spec }

// Borrows reports whether one of the policy's limits may borrow from a cap.
func (p *CompiledPolicy) Borrows() bool { return p.borrows }

// Eventual reports whether the policy's checks may pass without waiting for their owners.
func (p *CompiledPolicy) Eventual() bool { return p.eventual }

// OfOneClient reports whether each bucket of the policy is of one client, so that its record can change the limits.
func (p *CompiledPolicy) OfOneClient() bool { return p.months != nil }

// clientRule returns one of the policy's rules with the numbers that it has for a client with a record. granted is the
// part of their count that comes from grants.
func (p *CompiledPolicy) clientRule(stated *bucket.Rule, numbers bucket.Limit, granted int64) *bucket.Rule {
	rule, was := stated.With(numbers), &stated.Limit
	rule.Terms.Granted = granted
	rule.Terms.Own = numbers.Count-granted != was.Count || numbers.Burst != was.Burst || !samePeriod(&numbers, was)
	rule.Terms.Known = p.fewKeys || numbers.IsBalance() // the keys of a balance are paid for
	return rule
}

// A Winner is a policy that applies to a request.
type Winner struct {
	Policy *CompiledPolicy
	Limits []CompiledLimit // of the policy, or what they are for this client
	Hash   bucket.Hash     // H of the request's key under this policy
	Shadow bool            // reported only
	Leave  uint8           // the percent of each limit that the request must leave free

	// reading is the number of the path's reading for which the policy was chosen. It is 0 for the attribute path.
	reading uint8
	// entry is the one that has matched. It is nil if the policy was not chosen by matching.
	entry *entry
}

// A Choice is what applies to one request. Choose reuses its memory; the zero
// Choice is ready. It keeps nothing of a request's attributes.
type Choice struct {
	Known   bool     // the domain has a document, or domain "*" has
	Exempt  bool     // an unlimited policy won a group
	Winners []Winner // in document order: own domain first, then "*"; unlimited ones left out
	Access  Access   // what records decided: then no policy applies
	By      string   // what decided Access, as "client" or "list:NAME"
	Failed  int      // conditions that could not be evaluated; their policies did not match
	// PathReadings is set if the request has its raw path, and policies were chosen for each reading of it.
	PathReadings bool
	// AmbiguousBill is set if the path begins with two slashes, and its readings would bill different buckets. A request
	// that has not been served yet must then be refused.
	AmbiguousBill bool
	// OnlyGlobal is set if the domain has no document, though other domains besides "*" have.
	OnlyGlobal bool
	// Overridden is a derived attribute that a policy reads, and for which the request sent another value
	// than its source has; "" for none.
	Overridden string
	// Missed is a policy of the request's domain that does not apply only because the request lacks MissedAttribute, which
	// is part of its key. It is nil if another policy of that domain applies by a key, or in the same group.
	Missed          *CompiledPolicy
	MissedAttribute string
	// Unlimited are the unlimited policies that won a group and are enforced.
	Unlimited []*CompiledPolicy
	// Trials are the rollouts that the request met: that of its own domain, then that of "*".
	Trials []Trial
	// Stopwatch, which the caller may set, returns nanoseconds for timing the arms of rollouts.
	Stopwatch func() int64

	// client is the record of the request's client, or nil.
	client  *Client
	scratch choiceScratch
}
