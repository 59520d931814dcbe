package limiter

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

// A Settled is one limit of a reservation after its settlement.
type Settled struct {
	bucket.Status
	Policy, LimitName string // are empty for an inline limit, and for one that was removed
}

// limitNames finds the limits of one snapshot by their own hashes. It is immutable.
type limitNames struct {
	snapshot *policy.Snapshot
	policies map[bucket.Hash]*policy.CompiledPolicy
}

// settled returns a status with the names of its limit.
func (l *Limiter) settled(rule *bucket.Rule, status bucket.Status) Settled {
	if rule.Global && status.Degraded == 0 && !status.Cold && l.behind() {
		status.Degraded = bucket.Region
	}
	snapshot, names := l.policies(), l.limitNames.Load()
	if names == nil || !snapshot.SamePolicies(names.snapshot) {
		names = &limitNames{snapshot, map[bucket.Hash]*policy.CompiledPolicy{}}
		for _, p := range snapshot.Policies {
			for i := range p.Limits {
				names.policies[p.Limits[i].Rule.Hash] = p
			}
		}
		l.limitNames.Store(names)
	}
	if p := names.policies[rule.Hash]; p != nil {
		i := slices.IndexFunc(p.Limits, func(l policy.CompiledLimit) bool { return l.Rule.Hash == rule.Hash })
		return Settled{status, p.Spec().CountName(), p.Limits[i].Name}
	}
	return Settled{Status: status}
}
