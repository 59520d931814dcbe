package policy

import (
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// Warm says when domains were last declared warm, in nanoseconds since the Unix epoch: cold_start does
// not apply to counts that were lost before. The domain "" stands for all. It is immutable.
type Warm map[string]int64

// Since returns when a domain was last declared warm, 0 if it never was.
func (w Warm) Since(domain string) int64 { return max(w[""], w[domain]) }

// WarmSince returns when a domain was last declared warm, 0 if it never was.
func (s *Snapshot) WarmSince(domain string) int64 { return s.warm.Since(domain) }

// InForce returns what a store needs to tell which of its partitions are cold.
func (s *Snapshot) InForce() bucket.InForce {
	force := bucket.InForce{WarmAll: s.warm[""], Rules: s.rules}
	for _, since := range s.warm {
		force.WarmAny = max(force.WarmAny, since)
	}
	return force
}

// rules yields the rules of the policies that are not off.
func (s *Snapshot) rules(yield func(*bucket.Rule) bool) {
	for _, p := range s.Policies {
		for i := range p.Limits {
			if p.Mode != document.Off && !yield(p.Limits[i].Rule) {
				return
			}
		}
	}
}
