package overlay

import (
	"sync/atomic"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
)

// A domain gets a new entry while it has at most entryRatio times the free memory, and a deferred tally up to deferredRatio
// times. So a flood of new keys leaves room for the bookings of the known ones, and both leave room for other domains.
const (
	entryRatio    = 8
	deferredRatio = 16
)

// An account is the place of a domain in a [sharedBudget]. Domains may share one, and then share their quota.
type account uint8

func accountOf(r *bucket.Rule) account { return account(r.Domain) } // the id is a hash

// A sharedBudget hands out a budget's bytes by domain. It is safe for concurrent use.
type sharedBudget struct {
	budget *limit.Budget
	used   [1 << 8]atomic.Int64
}

// reserve reserves n bytes for an account, unless that has more than ratio times the free ones.
func (s *sharedBudget) reserve(a account, n, ratio int64) bool {
	if s.used[a].Load()/ratio > s.budget.Free() || !s.budget.Reserve(n) {
		return false
	}
	s.used[a].Add(n)
	return true
}

func (s *sharedBudget) release(a account, n int64) {
	s.used[a].Add(-n)
	s.budget.Release(n)
}
