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
	if t := p.traits(); !t.Within(bucket.EventualTraits) {
		return reasonOf(t)
	}
	for i := range p.Limits {
		if t := p.Limits[i].traits(); !t.Within(bucket.EventualTraits) {
			return fmt.Sprintf("limit %q %s", p.Limits[i].Name, reasonOf(t))
		}
	}
	return ""
}

// ownersReasons say why a trait of a policy or of a limit needs the owner.
var ownersReasons = []struct {
	trait  bucket.Traits
	reason string
}{
	{bucket.TraitMetered, "meter needs each decision, since the ledger could not mark the hits that a crash loses before their report"},
	{bucket.TraitBorrows, "borrowing needs each decision, since a cap lends only the room that it has at that moment"},
	{bucket.TraitStrict, "partition_mode strict admits nothing without the owner"},
	{bucket.TraitFailsClosed, "fail_mode closed must deny while the owner is down, which the asked node would notice too late"},
	{bucket.TraitStartsEmpty, "cold_start empty must deny a key whose count is lost, which only its owner knows"},
	{bucket.TraitLeavesFree, "leave_free needs each decision, since other requests could spend the reserve"},
	{bucket.TraitAdaptive, "adapt needs each decision, since only the owner applies the current factor"},
	{bucket.TraitGlobal, "global limits are eventual between regions already, and the two excesses would add up"},
	{bucket.TraitBalance, "is a prepaid balance, which must not be overspent"},
	{bucket.TraitPermits, "counts permits, which only their owner can give"},
	{bucket.TraitPaced, "is a leaky_bucket, whose owner gives each request its turn"},
	{bucket.TraitBlocks, "has a block, which the other nodes would not enforce"},
}

func reasonOf(t bucket.Traits) string {
	for _, r := range ownersReasons {
		if t&r.trait != 0 {
			return r.reason
		}
	}
	return "has a feature that only the owner of a key can apply"
}
