package bucket

import (
	"fmt"
	"testing"
	"unsafe"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
)

// ReserveOf returns the name of the bucket in the reserve that a key shares with others.
func (s *Store) ReserveOf(key Hash, r *Rule) Hash { return s.reserveOf(&Charge{Hash: key, Rule: r}) }

// Audit reports an account that differs from what the slots of its domain weigh, or a budget that differs from
// what the partitions hold. Nothing else may use the store meanwhile.
func (s *Store) Audit() error {
	want, bytes := map[*rules.Account][rules.Pools]int64{}, int64(0)
	domains := map[*rules.Account]uint64{}
	count := func(p *partition, pool rules.Pool) {
		bytes += p.Bytes()
		for sl, rule := range p.All() {
			a := s.commons.Rules.Account(rule)
			sums := want[a]
			sums[pool] += slots.Weight(&sl, rule)
			want[a], domains[a] = sums, rule.Domain
		}
	}
	for i := range s.partitions {
		if p := &s.partitions[i]; p.State() == Shadow {
			count(p, rules.PoolCopies)
		} else {
			count(p, rules.PoolOwn)
		}
	}
	count(&s.reserve, rules.PoolReserve)
	for a, sums := range want {
		for pool := range rules.Pools {
			if got := a.Bytes[pool].Load(); got != sums[pool] {
				return fmt.Errorf("domain %d has %d bytes in pool %d, its slots weigh %d", domains[a], got, pool, sums[pool])
			}
		}
	}
	if used, accounts := s.budget.Used()+s.reserveBudget.Used(), len(s.Weights()); used != bytes || len(want) != accounts {
		return fmt.Errorf("%d bytes are taken and %d held; %d accounts for %d domains", used, bytes, accounts, len(want))
	}
	return nil
}

func TestPartitionsShareNoCacheLine(t *testing.T) {
	if got := unsafe.Sizeof(partition{}); got%64 != 0 {
		t.Errorf("a partition has %d bytes, want whole cache lines", got)
	}
}
