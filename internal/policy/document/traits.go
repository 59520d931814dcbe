package document

import "github.com/weir-io/weir/bucket"

// traits returns the traits that the policy gives to all of its limits.
func (p *Policy) traits() bucket.Traits {
	modes := bucket.Rule{Global: p.Global, FailMode: p.FailMode, PartitionMode: p.PartitionMode, ColdStart: p.ColdStart}
	return modes.Traits() |
		bucket.TraitMetered.If(p.Meter != nil) |
		bucket.TraitAdaptive.If(p.Adapt != nil) |
		bucket.TraitShadowed.If(p.Mode == Shadow) |
		bucket.TraitLeavesFree.If(p.LeaveFree != nil) |
		bucket.TraitBorrows.If(p.Borrow != nil || p.Lends)
}

// traits returns the traits that the limit has by its own numbers.
func (l *Limit) traits() bucket.Traits { return (&bucket.Rule{Limit: l.Numbers}).Traits() }
