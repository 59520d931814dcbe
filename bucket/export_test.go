package bucket

import "fmt"

// ReserveOf returns the name of the bucket in the reserve that a key shares with others.
func (s *Store) ReserveOf(key Hash, r *Rule) Hash { return s.reserveOf(&Charge{Hash: key, Rule: r}) }

// Audit reports an account that differs from what the slots of its domain weigh, or a budget that differs from
// what the partitions hold. Nothing else may use the store meanwhile.
func (s *Store) Audit() error {
	want, bytes := map[*account][pools]int64{}, int64(0)
	count := func(p *partition) {
		bytes += p.bytes()
		for i := range p.slots {
			if sl := &p.slots[i]; sl.rule != 0 {
				a := s.rules.get(sl.rule).account
				sums := want[a]
				sums[p.pool] += p.weight(sl)
				want[a] = sums
			}
		}
	}
	for i := range s.partitions {
		count(&s.partitions[i])
	}
	count(&s.reserve)
	for domain, a := range s.rules.accounts {
		for pool := range pools {
			if got := a.bytes[pool].Load(); got != want[a][pool] {
				return fmt.Errorf("domain %d has %d bytes in pool %d, its slots weigh %d", domain, got, pool, want[a][pool])
			}
		}
	}
	if used := s.budget.Used() + s.reserveBudget.Used(); used != bytes || len(want) != len(s.rules.accounts) {
		return fmt.Errorf("%d bytes are taken and %d held; %d accounts for %d domains", used, bytes, len(s.rules.accounts), len(want))
	}
	return nil
}
