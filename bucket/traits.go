package bucket

import "github.com/weir-io/weir/bucket/internal/rules"

// Traits are the features by which a limit or a charge differs from a plain count.
type Traits = rules.Traits

// The traits. Package rules describes each.
const (
	TraitPermits     = rules.Permits
	TraitPaced       = rules.Paced
	TraitBalance     = rules.Balance
	TraitBlocks      = rules.Blocks
	TraitDrains      = rules.Drains
	TraitGlobal      = rules.Global
	TraitAdaptive    = rules.Adaptive
	TraitMetered     = rules.Metered
	TraitStrict      = rules.Strict
	TraitFailsClosed = rules.FailsClosed
	TraitStartsEmpty = rules.StartsEmpty
	TraitShadowed    = rules.Shadowed
	TraitLeavesFree  = rules.LeavesFree
	TraitBorrows     = rules.Borrows
	TraitWaits       = rules.Waits
	TraitAdjusts     = rules.Adjusts
)

// faultModes only matter while the owner does not decide, or has lost counts.
const faultModes = TraitStrict | TraitFailsClosed | TraitStartsEmpty

// These are the traits that each shortcut handles.
const (
	// EventualTraits let a node admit hits that are far from the limit, and report them to the owner later.
	EventualTraits = TraitShadowed | TraitWaits | TraitAdjusts
	// RepeatTraits let a node repeat an owner's denial for a moment. A metered limit must not be the one that denied, and a
	// block must be running.
	RepeatTraits = faultModes | TraitPaced | TraitBalance | TraitBlocks | TraitGlobal | TraitAdaptive | TraitMetered |
		TraitShadowed | TraitLeavesFree | TraitBorrows
	// LastingTraits let an embedded node's fallback keep up a denial for all callers, until its retry time.
	LastingTraits = faultModes | TraitPaced | TraitBalance | TraitBlocks | TraitDrains | TraitGlobal | TraitAdaptive | TraitMetered |
		TraitBorrows | TraitWaits | TraitAdjusts
	// TurnTraits let a token or leaky bucket book hits for a later turn.
	TurnTraits = faultModes | TraitPaced | TraitBlocks | TraitDrains | TraitAdaptive | TraitMetered |
		TraitShadowed | TraitBorrows | TraitWaits | TraitAdjusts
)

// Traits returns the traits of a charge, with those of its rule.
func (c *Charge) Traits() Traits {
	return c.Rule.Traits() |
		TraitMetered.If(c.Day != 0) |
		TraitShadowed.If(c.Shadow) |
		TraitLeavesFree.If(c.Leave != 0) |
		TraitBorrows.If(c.OwnerOnly) |
		TraitWaits.If(c.Extra != nil && c.Extra.MaxWait > 0) |
		TraitAdjusts.If(c.Intent != Ask)
}
