package document

import (
	"slices"

	"github.com/weir-io/weir/bucket"
)

// defaultPartitionMode returns the mode of a policy that names none. It is open, so that a fault denies no caller who is
// within the limit, unless the policy shows that it prefers a denial to an excess.
func (p *Policy) defaultPartitionMode() bucket.PartitionMode {
	prepaid := slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Numbers.IsBalance() })
	if prepaid || p.FailMode == bucket.FailClosed || p.ColdStart != bucket.ColdFresh {
		return bucket.PartitionBalanced
	}
	return bucket.PartitionOpen
}
