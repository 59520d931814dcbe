package bucket

import (
	"sync/atomic"

	"github.com/weir-io/weir/bucket/limit"
)

// Config sizes a Store.
type Config struct {
	// Memory bounds the bytes of all buckets, logs and permits together. One percent of
	// it is the reserve that new keys share if their domain has had its part of the rest.
	// Too low, and new keys are decided by their fail mode. Memory that is not needed is not taken.
	Memory int64
	// Seed keys the hash that names permits. Anybody who knows it can guess them. Two
	// stores with the same seed give the same names.
	Seed uint64
}

// A Store keeps buckets in 1024 partitions. It is safe for concurrent use.
type Store struct {
	partitions [Partitions]partition

	// reserve holds reserveWays buckets a limit for the keys that found no room. It always serves,
	// by the caller's time. Its lock is taken after those of partitions.
	reserve     partition
	reserveWays int

	budget, reserveBudget *limit.Budget
	rules                 *rules
	permits               atomic.Uint64 // counts what NewPermit has named
	seed                  uint64
	counted               *Rule                             // see newCountedRule
	factors               atomic.Pointer[map[Signal]Factor] // nil before SetFactors
	inForce               atomic.Pointer[func() InForce]    // nil before SetInForce

	exporter exporter // its lock is taken before those of partitions, as is importer's
	importer importer
	sweeper  sweeper      // likewise
	updates  updateReader // likewise
	commons  commons

	ledgerClosed atomic.Bool
	unrecorded   recentSet // has the charges that were applied once while memory had no room for a record
}

// NewStore returns an empty store.
func NewStore(cfg Config) *Store {
	reserve := cfg.Memory / 100
	s := &Store{rules: newRules(), counted: newCountedRule(), seed: cfg.Seed, budget: limit.NewBudget(cfg.Memory - reserve), reserveBudget: limit.NewBudget(reserve)}
	s.commons.regions.Store(new(regions))
	s.importer.reader.Intern = s.Intern
	for i := range s.partitions {
		s.partitions[i].rules, s.partitions[i].heap.Budget = s.rules, s.budget
		s.partitions[i].commons = &s.commons
	}
	s.reserve.rules, s.reserve.heap.Budget = s.rules, s.reserveBudget
	s.reserve.commons, s.reserve.pool, s.reserveWays = &s.commons, poolReserve, reserveWays(cfg.Memory)
	return s
}

// Intern returns the rule that the store uses for one equal to rule, or rule itself. A
// caller that reads rules from messages passes them through it, so that they stay few.
func (s *Store) Intern(rule *Rule) *Rule {
	if known := s.rules.find(rule.key()); known != nil {
		return known
	}
	return rule
}

// Clear empties a partition, as when another node has taken it over, and forgets its
// header. It ends capture and leaves the state alone. Hits that its keys took from the
// reserve stay taken.
func (s *Store) Clear(partition int) {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}

// Live returns how many buckets a partition has.
func (s *Store) Live(partition int) int {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	return int(p.live)
}

// Usage is how much a Store holds.
type Usage struct {
	Buckets int64 // slots in use, but for those of the reserve
	Bytes   int64 // of slots, logs and permits, used or not, and of the rules of inline limits
	Rules   int64 // distinct rules in use
}

// Usage returns how much the store holds now.
func (s *Store) Usage() Usage {
	u := Usage{Bytes: s.budget.Used() + s.reserveBudget.Used() + s.rules.bytes.Load(), Rules: s.rules.count()}
	for i := range s.partitions {
		p := &s.partitions[i]
		p.mu.Lock()
		u.Buckets += int64(p.live)
		p.mu.Unlock()
	}
	return u
}

func (s *Store) of(c *Charge) *partition { return &s.partitions[c.Hash.Partition()] }
