package body

import (
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A History is changes that were made.
type History struct {
	Changes    []Revision `json:"changes"`               // the newest first
	NextCursor uint64     `json:"next_cursor,omitempty"` // what cursor has to be for the next ones; 0 if there are none
}

// A Revision is one change that was made.
type Revision struct {
	Version      uint64    `json:"version"`
	Kind         string    `json:"kind"`
	Actor        string    `json:"actor"`
	ChangeReason string    `json:"change_reason"`
	Time         time.Time `json:"time,omitzero"`
	Domains      []string  `json:"domains"`
	Plan         []string  `json:"plan"` // what changed, a line each
	TextKept     bool      `json:"text_kept"`
	RollbackTo   uint64    `json:"rollback_to,omitempty"`
}

// OfHistory returns the body of a list of changes.
func OfHistory(r *weirv1.GetHistoryResponse) History {
	h := History{Changes: make([]Revision, 0, len(r.GetChanges())), NextCursor: r.GetNext()}
	for _, c := range r.GetChanges() {
		h.Changes = append(h.Changes, Revision{
			Version: c.GetVersion(), Kind: weirv1.Word(c.GetKind()), Actor: c.GetActor(), ChangeReason: c.GetChangeReason(), Time: timeOf(c.GetTimeNanos()),
			Domains: append([]string{}, c.GetDomains()...), Plan: append([]string{}, c.GetPlan()...), TextKept: c.GetTextKept(), RollbackTo: c.GetRollbackTo(),
		})
	}
	return h
}

// A Diff is what changed in a domain between two versions.
type Diff struct {
	From uint64      `json:"from"`
	To   uint64      `json:"to"`
	Plan []PlanEntry `json:"plan"`
}

// OfDiff returns the body of what changed after version from.
func OfDiff(r *weirv1.DiffPoliciesResponse, from uint64) Diff {
	return Diff{From: from, To: r.GetTo(), Plan: planOf(r.GetPlan())}
}

// A Conflict is why a change with if_version was refused.
type Conflict struct {
	Theirs []PlanEntry `json:"theirs"` // what changed in its domains since that version
	Yours  []PlanEntry `json:"yours"`  // what it was to change since that version
}

// OfConflict returns the body of a conflict.
func OfConflict(c *weirv1.Conflict) Conflict {
	return Conflict{Theirs: planOf(c.GetTheirs()), Yours: planOf(c.GetYours())}
}
