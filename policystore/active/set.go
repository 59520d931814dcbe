package active

import (
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Set is the policies that a node decides by. It is immutable.
type Set struct {
	State       *state.State              // that they were made from
	Docs        []*document.Document      // sorted by domain; of a quarantined domain an earlier one
	Quarantined []Quarantined             // sorted by domain
	Emergencies []*weirv1.StoredEmergency // that run
	Until       int64                     // when the next emergency ends, nanoseconds since the Unix epoch; 0 = none runs
	Snapshot    *policy.Snapshot

	current    *policy.Snapshot     // Snapshot without rollouts
	candidates []*document.Document // of rollouts, as far as they are loaded; sorted by domain
}

// A Quarantined is a document that a node cannot put in force. The domain keeps an earlier
// document, if it has one.
type Quarantined struct {
	Domain  string
	Version bucket.PolicyVersion
	Reason  string
}

// Empty returns the set of a node that has no policies yet.
func Empty() (*Set, error) {
	snapshot, _, err := policy.Compile(nil, nil, 0, policy.Secret{})
	if err != nil {
		return nil, fmt.Errorf("compile no policies: %w", err)
	}
	return &Set{State: state.New(), Snapshot: snapshot, current: snapshot}, nil
}

// WithMAC returns a set without policies whose MACs rest on the cluster's secret. The hashes of keys stay as they are.
func (set *Set) WithMAC(secret policy.Secret) *Set {
	next := *set
	next.Snapshot = set.Snapshot.WithMAC(secret)
	return &next
}

// Founded returns the set of a founded cluster that has no policy version yet.
func (set *Set) Founded(st *state.State) *Set {
	next, pinned := set.WithMAC(st.Identity.Secret), *set.State
	if pinned.InlineHash == state.InlineUnpinned { // a log that is replayed may be behind the last-good bundle
		pinned.InlineHash = st.InlineHash
		next.State, next.Snapshot = &pinned, next.Snapshot.WithInlineSecret(st.InlineSecret())
	}
	return next
}

// Newest returns the applied state, or that of the set if it is newer. It is newer after a restart,
// until the log has caught up with the last-good bundle.
func (set *Set) Newest(applied *state.State) *state.State {
	if set.State.Version > applied.Version {
		return set.State
	}
	return applied
}

// lacking returns the domains whose newest document is quarantined and that have no earlier one in force,
// each with the reason and the remedy. It returns nil if there are none.
func (set *Set) lacking() (domains map[string]error) {
	for _, q := range set.Quarantined {
		d := set.State.Domain(q.Domain) // its newest version is not q's if q is the candidate of a rollout
		if d == nil || d.Newest().Version != q.Version || documentIn(set.Docs, q.Domain) != nil {
			continue
		}
		if domains == nil {
			domains = map[string]error{}
		}
		domains[q.Domain] = fmt.Errorf("this node has no good version of domain %s, and refuses its checks until "+
			"weir policy apply brings a fixed document: version %d is quarantined: %s", q.Domain, q.Version, q.Reason)
	}
	return domains
}

// quarantine returns why a version of a domain is quarantined, and whether it is.
func (set *Set) quarantine(domain string, version bucket.PolicyVersion) (Quarantined, bool) {
	for _, q := range set.Quarantined {
		if q.Domain == domain && q.Version == version {
			return q, true
		}
	}
	return Quarantined{}, false
}
