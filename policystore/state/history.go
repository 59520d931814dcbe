package state

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	maxHistory = 10_000 // changes that a state lists
	maxAgain   = 2048   // newest changes among which one that is proposed again is looked for
)

// A Revision is one change that was made, as the history keeps it.
type Revision struct {
	Version    bucket.PolicyVersion // policy version that it made
	Kind       weirv1.ChangeKind
	ID         ID
	Actor      string
	Reason     string
	Time       int64                // nanoseconds since the Unix epoch, by the leader's clock
	Domains    []string             // that changed
	Plan       []string             // what changed, a line each
	RollbackTo bucket.PolicyVersion // of a rollback: the version whose documents came back
}

// Made returns the result of a change that was made before, false if the history does not
// have it.
func (st *State) Made(id ID) (Result, bool) {
	if id == (ID{}) {
		return Result{}, false
	}
	for _, r := range slices.Backward(st.History[max(0, len(st.History)-maxAgain):]) {
		if r.ID == id {
			return Result{PolicyVersion: r.Version, Epoch: st.Table.Epoch}, true
		}
	}
	return Result{}, false
}

// record gives a change that was made the next policy version and lists it.
func (st *State) record(o *Origin, r *Revision) {
	st.Version++
	r.Version, r.ID, r.Actor, r.Reason, r.Time, r.Plan = st.Version, o.ID, o.Actor, o.Reason, o.Time, o.Plan
	if len(st.History) < maxHistory {
		st.History = append(slices.Clip(st.History), r)
		return
	}
	at := st.dispensable()
	st.History = slices.Concat(st.History[:at], st.History[at+1:], []*Revision{r})
}

// dispensable returns the position of the change that a full history drops: the oldest one of which no text is kept. It is
// simply the oldest one if only the newest changes have none, and while a node of the previous release may apply the log.
func (st *State) dispensable() int {
	if st.Protocol < format.KeptRevisions {
		return 0
	}
	return max(0, slices.IndexFunc(st.History[:len(st.History)-maxAgain], func(r *Revision) bool {
		return !slices.ContainsFunc(r.Domains, func(name string) bool { return st.hasText(name, r.Version) })
	}))
}

// hasText reports whether the text that a version gave a domain is kept.
func (st *State) hasText(name string, version bucket.PolicyVersion) bool {
	d := st.Domain(name)
	kept := d != nil && slices.ContainsFunc(d.Texts, func(t *Version) bool { return t.Version == version })
	return kept || st.Candidate(name, version) != nil
}

// TextKept reports whether the texts that a change made are kept.
func (st *State) TextKept(r *Revision) bool {
	for _, name := range r.Domains {
		if !st.hasText(name, r.Version) {
			return false
		}
	}
	return len(r.Domains) > 0
}

// Proto returns a change as the protocol writes it.
func (r *Revision) Proto(textKept bool) *weirv1.Revision {
	return &weirv1.Revision{
		Version: uint64(r.Version), Kind: r.Kind, Actor: r.Actor, ChangeReason: r.Reason, TimeNanos: r.Time, Domains: r.Domains, Plan: r.Plan,
		TextKept: textKept, RollbackTo: uint64(r.RollbackTo),
	}
}

func revisionOf(m *weirv1.StoredRevision) *Revision {
	in := m.GetRevision()
	r := &Revision{
		Version: bucket.PolicyVersion(in.GetVersion()), Kind: in.GetKind(), Actor: in.GetActor(), Reason: in.GetChangeReason(), Time: in.GetTimeNanos(),
		Domains: in.GetDomains(), Plan: in.GetPlan(), RollbackTo: bucket.PolicyVersion(in.GetRollbackTo()),
	}
	copy(r.ID[:], m.GetChangeId())
	return r
}
