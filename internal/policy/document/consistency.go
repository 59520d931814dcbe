package document

import (
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// The values of the field consistency.
const (
	exact = iota + 1
	eventual
)

var consistencyNames = [...]string{exact: "exact", eventual: "eventual"}

func consistencyText(p *Policy) string {
	if p.Eventual {
		return consistencyNames[eventual]
	}
	return consistencyNames[exact]
}

// consistency reads whether a policy's checks may pass without their owners.
func (r *reader) consistency(p *Policy, f *strictyaml.Field) {
	p.Eventual = r.word(f, consistencyNames[:], exact) == eventual
	if f != nil {
		r.noteShortForm(f.Value, f.Path, "remove the field")
	}
}

// checkEventual reports the eventual policies that need each decision to be made by the owner. Borrowers must be linked.
func (r *reader) checkEventual(d *Document) {
	for i := range d.Policies {
		p := &d.Policies[i]
		if !p.Eventual {
			continue
		}
		if why := whyNotEventual(p); why != "" {
			r.Problems = append(r.Problems, Problem{
				File: r.File, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "].consistency",
				Message: why + ": remove consistency, or move the limits that need not be exact to a policy of their own",
			})
		}
	}
}

// whyNotEventual says why only owners may decide for a policy, or returns "" if any node may.
func whyNotEventual(p *Policy) string {
	switch {
	case p.Meter != nil:
		return "meter needs each decision, since the ledger could not mark the hits that a crash loses before their report"
	case p.Borrow != nil || p.Lends:
		return "borrowing needs each decision, since a cap lends only the room that it has at that moment"
	case p.PartitionMode == bucket.PartitionStrict:
		return "partition_mode strict admits nothing without the owner"
	case p.FailMode == bucket.FailClosed:
		return "fail_mode closed must deny while the owner is down, which the asked node would notice too late"
	case p.ColdStart == bucket.ColdEmpty:
		return "cold_start empty must deny a key whose count is lost, which only its owner knows"
	case p.LeaveFree != nil:
		return "leave_free needs each decision, since other requests could spend the reserve"
	case p.Adapt != nil:
		return "adapt needs each decision, since only the owner applies the current factor"
	case p.Global:
		return "global limits are eventual between regions already, and the two excesses would add up"
	}
	for i := range p.Limits {
		if why := whyLimitNotEventual(&p.Limits[i].Numbers); why != "" {
			return fmt.Sprintf("limit %q %s", p.Limits[i].Name, why)
		}
	}
	return ""
}

func whyLimitNotEventual(l *bucket.Limit) string {
	switch {
	case l.IsBalance():
		return "is a prepaid balance, which must not be overspent"
	case l.Algorithm == bucket.Concurrency:
		return "counts permits, which only their owner can give"
	case l.Algorithm == bucket.LeakyBucket:
		return "is a leaky_bucket, whose owner gives each request its turn"
	case l.Block > 0:
		return "has a block, which the other nodes would not enforce"
	}
	return ""
}
