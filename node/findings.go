package node

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/finding"
)

// maxFindings bounds the doctor's notes on policies.
const maxFindings = 16

// notedLead is the least lead of weir's own time over the wall clock that the doctor names.
const notedLead = time.Minute

// policyNotes keeps the doctor's notes on the active policies until those change. It is safe for concurrent use.
type policyNotes struct {
	mu    sync.Mutex
	of    *policy.Snapshot
	notes []condition.Trouble
}

func (p *policyNotes) get(active *policy.Snapshot) []condition.Trouble {
	p.mu.Lock()
	defer p.mu.Unlock()
	if active == nil || active.SamePolicies(p.of) {
		return p.notes
	}
	p.of, p.notes = active, nil
	now := time.Now()
	for _, domain := range slices.Sorted(maps.Values(active.DomainsByID())) {
		for _, f := range active.Findings(domain) {
			if len(p.notes) == maxFindings {
				return p.notes
			}
			p.notes = append(p.notes, condition.Trouble{Message: finding.Message, Details: f.String(), Note: true, Domains: []string{domain}, Since: now})
		}
	}
	return p.notes
}

// findings returns the doctor's notes on the policies and the clock, and those of the program that runs the node.
func (n *instance) findings() []condition.Trouble {
	all := slices.Clone(n.policyNotes.get(n.member.Store.Policies()))
	if lead := clock.Lead(n.cfg.Clock); lead >= notedLead {
		all = append(all, condition.Trouble{
			Message: "the clock was set back, so weir's own time is ahead of it", Note: true, Since: time.Now(),
			Details: fmt.Sprintf("calendar windows and the ledger's days begin %v early; that shrinks by 7 minutes per day", lead.Round(time.Minute)),
		})
	}
	if own := n.cfg.InProcess; own != nil && own.Notes != nil {
		for _, note := range own.Notes() {
			all = append(all, condition.Trouble{Message: note.Message, Details: note.Details, Note: true, Since: note.Since})
		}
	}
	return all
}
