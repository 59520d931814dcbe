package bucket

import (
	"sync/atomic"

	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/region"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/internal/takes"
	"github.com/weir-io/weir/bucket/internal/turns"
	"github.com/weir-io/weir/bucket/limit"
)

// Config sizes a Store.
type Config struct {
	// Memory bounds the bytes of all buckets, logs and permits together. One percent of
	// it is the reserve that new keys share if their domain has had its part of the rest.
	// Too low, and new keys are decided by their fail mode. Memory that is not needed is not taken.
	// The ids of checks get another 1/64 of it, and at most 12 MiB.
	Memory int64
	// Seed keys the hash that names permits. Anybody who knows it can guess them. Two
	// stores with the same seed give the same names.
	Seed uint64
}

// A partition is the buckets of one slice of the key space, with their ledger, their links to other regions and their
// free turns. The table's lock guards all of them. A partition fills whole cache lines, so that partitions share none.
type partition struct {
	slots.Table
	books ledger.Books
	links region.Links
	turns turns.Schedule
	// remembersSince is the caller's time since which no other store has served the partition, or 0 if that is not known yet.
	remembersSince int64
	_              [40]byte
}

// A Store keeps buckets in 1024 partitions. It is safe for concurrent use.
type Store struct {
	partitions [Partitions]partition

	// reserve holds reserveWays buckets a limit for the keys that found no room. It always serves,
	// by the caller's time. Its lock is taken after those of partitions.
	reserve     partition
	reserveWays int

	budget, reserveBudget *limit.Budget
	commons               *slots.Commons
	takes                 *takes.Table  // its locks are taken after those of partitions
	permits               atomic.Uint64 // counts what NewPermit has named
	seed                  uint64
	factors               atomic.Pointer[map[Signal]Factor] // nil before SetFactors
	inForce               atomic.Pointer[func() InForce]    // nil before SetInForce

	exporter slots.Exporter // its lock is taken before those of partitions, as is importer's
	importer *slots.Importer
	sweeper  sweeper          // likewise
	regions  *region.Exchange // likewise

	ledgerClosed atomic.Bool
	recent       ledger.Recent

	firstChunks firstChunks
}

// NewStore returns an empty store.
func NewStore(cfg Config) *Store {
	reserve := cfg.Memory / 100
	s := &Store{
		seed: cfg.Seed, reserveWays: reserveWays(cfg.Memory),
		budget: limit.NewBudget(cfg.Memory - reserve), reserveBudget: limit.NewBudget(reserve),
	}
	s.commons = slots.NewCommons(s.NewPermit)
	s.takes = takes.New(cfg.Memory / 64)
	s.importer, s.regions = slots.NewImporter(s.commons), region.NewExchange(s.commons.Rules)
	prepare := func(p *partition, budget *limit.Budget, pool rules.Pool) {
		p.Init(s.commons, budget, pool)
		p.links.Init(&p.Table, s.regions)
		p.books.Init(&p.Table, &p.links, &s.recent)
		p.turns.Init(&p.Table)
	}
	for i := range s.partitions {
		prepare(&s.partitions[i], s.budget, rules.PoolOwn)
	}
	prepare(&s.reserve, s.reserveBudget, rules.PoolReserve)
	return s
}

// Intern returns the rule that the store uses for one equal to rule, or rule itself. A
// caller that reads rules from messages passes them through it, so that they stay few.
func (s *Store) Intern(rule *Rule) *Rule { return s.commons.Rules.Intern(rule) }

// Clear empties a partition, as when another node has taken it over, and forgets its
// header. It ends capture and leaves the state alone. Hits that its keys took from the
// reserve stay taken.
func (s *Store) Clear(partition int) {
	p := s.locked(partition)
	defer p.Unlock()
	p.Clear()
	p.remembersSince = 0
	p.books.Leave()
	p.links.Unlink()
	p.turns.Clear()
}

// Live returns how many buckets a partition has.
func (s *Store) Live(partition int) int {
	p := s.locked(partition)
	defer p.Unlock()
	return p.Live()
}

// Usage is how much a Store holds.
type Usage struct {
	Buckets int64 // slots in use, but for those of the reserve
	Bytes   int64 // of slots, logs and permits, used or not, of the rules of inline limits, and those that are lent
	Rules   int64 // distinct rules in use
}

// Usage returns how much the store holds now.
func (s *Store) Usage() Usage {
	u := Usage{Bytes: s.budget.Used() + s.reserveBudget.Used() + s.commons.Rules.Bytes(), Rules: s.commons.Rules.Count()}
	for i := range s.partitions {
		p := s.locked(i)
		u.Buckets += int64(p.Live())
		p.Unlock()
	}
	return u
}

func (s *Store) of(c *Charge) *partition { return &s.partitions[c.Hash.Partition()] }

// locked takes the lock of a partition, and returns the partition.
func (s *Store) locked(number int) *partition {
	p := &s.partitions[number]
	p.Lock()
	return p
}

// ifServing calls do with a locked partition and its time, and reports false if the partition does not serve.
func (s *Store) ifServing(now int64, number int, do func(p *partition, now int64)) bool {
	p := s.locked(number)
	defer p.Unlock()
	if p.State() != Serving {
		return false
	}
	do(p, p.Time(limit.Clamp(now)))
	return true
}
