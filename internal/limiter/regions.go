package limiter

import (
	"context"
	"slices"

	"github.com/weir-io/weir/bucket"
)

// Regions are the other clusters that count global policies together with this one.
type Regions interface {
	// Behind reports whether the latest hits of a region are missing. It must not block.
	Behind() bool
	// Reset resets the buckets of global charges in all other regions, and returns those that did not confirm it.
	// It bounds its own time, and leaves half of ctx's.
	Reset(ctx context.Context, charges []bucket.Charge) (unreached []string)
}

// behind reports whether the statuses of global limits are degraded.
func (l *Limiter) behind() bool { return l.regions != nil && l.regions.Behind() }

// resetRegions resets the global ones of some charges in the other regions.
func (l *Limiter) resetRegions(ctx context.Context, charges []bucket.Charge) (unreached []string) {
	global := slices.DeleteFunc(slices.Clone(charges), func(c bucket.Charge) bool { return !c.Rule.Global })
	if l.regions == nil || len(global) == 0 {
		return nil
	}
	return l.regions.Reset(ctx, global)
}
