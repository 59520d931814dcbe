package active

import (
	"cmp"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// withRollouts returns a snapshot with the rollouts that run. A candidate that cannot be loaded is
// quarantined, and the current document decides alone.
func (b *builder) withRollouts(snapshot *policy.Snapshot) *policy.Snapshot {
	for _, stored := range b.to.Running() {
		m := stored.GetRollout()
		r := policy.Rollout{Domain: m.GetDomain(), Version: bucket.PolicyVersion(m.GetVersion()), Base: bucket.PolicyVersion(m.GetBaseVersion()), Percent: int(m.GetPercent())}
		if q, held := b.was.quarantine(r.Domain, r.Version); held {
			b.now.Quarantined = append(b.now.Quarantined, q)
		} else if b.compiler.loads(m) {
			next, err := b.load(snapshot, r)
			if err == nil {
				snapshot = next
				continue
			}
			b.now.Quarantined = append(b.now.Quarantined, Quarantined{Domain: r.Domain, Version: r.Version, Reason: reasonOf(err)})
		}
		snapshot, _ = snapshot.WithRollout(nil, r) // without a candidate it cannot fail
	}
	return snapshot
}

// loads reports whether this node is to load the candidate of a rollout.
func (cp *Compiler) loads(r *weirv1.Rollout) bool {
	return r.GetPercent() > 0 || r.GetTerms().GetCanary() == cp.cfg.NodeID
}

// afterAnyRollout stands for the time of a promotion that has not happened yet.
var afterAnyRollout = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

// load returns a snapshot with a rollout and its candidate. Emergencies apply to both arms.
func (b *builder) load(snapshot *policy.Snapshot, r policy.Rollout) (*policy.Snapshot, error) {
	doc := documentIn(b.was.candidates, r.Domain)
	if doc == nil || doc.Version != r.Version {
		var err error
		if doc, err = b.parsed(r.Domain, b.to.Candidate(r.Domain, r.Version)); err != nil {
			return nil, err
		}
		// The bill follows the current document, so the candidate's quotas keep its months until the promotion.
		doc.Calendars = terms.ReadCalendars(doc.Calendars).Postpone(b.to.Calendars(r.Domain), afterAnyRollout).Encode()
	}
	laid, err := overlay([]*document.Document{doc}, b.now.Emergencies)
	if err != nil {
		return nil, err
	}
	r.Candidate = documentIn(laid, r.Domain)
	next, _, err := b.compiler.guarded([]*document.Document{r.Candidate}, func() (*policy.Snapshot, []string, error) {
		next, err := snapshot.WithRollout(b.was.Snapshot, r)
		return next, nil, err
	})
	if err == nil {
		b.now.candidates = append(b.now.candidates, doc)
	}
	return next, err
}

// checkCandidates returns the problems of documents that can be applied but not rolled out.
func checkCandidates(was *Set, docs []*document.Document) error {
	var problems document.Problems
	for _, doc := range docs {
		if len(doc.Policies) == 0 {
			problems = append(problems, document.Problem{File: doc.File, Path: "policies", Message: "a rollout cannot empty a domain: set mode: off, or use weir policy apply"})
		}
		if doc.Domain != document.Global && cmp.Or(doc.ClientAttribute, document.DefaultClientAttribute) != was.Snapshot.ClientAttribute(doc.Domain) {
			problems = append(problems, document.Problem{File: doc.File, Path: "clients.attribute", Message: "both arms of a rollout share the client's record: change the attribute with weir policy apply"})
		}
	}
	return problems.Err()
}

// candidates returns those documents of a rollout's start that change something, each with the limit
// history that an abort needs.
func (d *draft) candidates(was *Set, st *state.State, change *state.Change) (docs []state.Document) {
	for i, doc := range d.changed {
		in, current := change.Documents[i], documentIn(was.Docs, doc.Domain)
		if len(document.Diff(current, doc)) == 0 {
			continue
		}
		if current != nil {
			in.AbortHistory = string(document.AbortHistory(current, doc, usageOf(st, doc.Domain, change)))
		}
		docs = append(docs, in)
	}
	return docs
}
