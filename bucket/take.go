package bucket

import (
	"math"
	"slices"
	"unsafe"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// Take decides charges together: all enforcing ones are taken or none, and allowed
// reports whether they were. statuses[i] says what charges[i] met. Shadow charges are
// taken, each for itself, only if the enforcing ones were. It does not allocate if the
// buckets exist.
//
// A charge with another Intent than [Ask] is allowed always. It takes effect if the
// enforcing ones are taken.
//
// A partition that does not serve decides nothing: then Take returns its state, and has
// neither changed a bucket nor a status. Of several partitions it is the first such.
func (s *Store) Take(now int64, charges []Charge, statuses []Status) (allowed bool, in PartitionState) {
	if len(charges) == 1 && !charges[0].waits() {
		return s.decideOne(now, &charges[0], &statuses[0], true)
	}
	return s.decide(now, charges, statuses, true)
}

// Peek is Take without taking anything. It changes no bucket, unless a charge has Converts. It allocates only if a
// charge has other numbers than its bucket.
func (s *Store) Peek(now int64, charges []Charge, statuses []Status) (allowed bool, in PartitionState) {
	if len(charges) == 1 && !charges[0].waits() {
		return s.decideOne(now, &charges[0], &statuses[0], false)
	}
	return s.decide(now, charges, statuses, false)
}

// nearBytes is the size of a store that a core's own cache holds: touching it is no use.
const nearBytes = 1 << 20

// farBytes is the size of a store from which fetching the cells of logs gains more than finding them costs.
const farBytes = 2 << 20

// A Lookahead brings what Take will read into the cache while earlier charges are decided. It changes nothing. The zero
// Lookahead is at the beginning of its charges.
type Lookahead struct {
	touches slots.Touches
	// locks is the number of charges whose locks were asked for.
	locks int
	// cells is set if the store is so large that the cells of logs are fetched too.
	cells bool
}

// stage is how many charges each stage of a Lookahead is ahead of the next. The stages fetch locks, tags, slots and cells.
const stage = 4

// Before is called with the same charges each time, before those up to end are decided.
func (a *Lookahead) Before(s *Store, charges []Charge, end int) {
	if a.locks < end+4*stage && len(charges) > 1 {
		a.advance(s, charges, end)
	}
}

func (a *Lookahead) advance(s *Store, charges []Charge, end int) {
	if a.locks == 0 {
		used := s.budget.Used()
		a.cells = used > farBytes
		if used <= nearBytes {
			a.locks = math.MaxInt
		}
	}
	for ; a.locks < end+4*stage; a.locks += stage {
		if from := a.locks - 3*stage; a.cells && from >= 0 && from < len(charges) {
			s.fetchCells(charges[from:min(from+stage, len(charges))])
		}
		a.touches.Fetch()
		for i := max(a.locks-stage, 0); i < min(a.locks, len(charges)); i++ {
			c := &charges[i]
			p, name := s.of(c), c.Bucket()
			a.touches.Add(&p.Table, name)
			if c.Day != 0 {
				record.TouchUsed(&a.touches, &p.Table, name, c.Day)
			}
			if c.Rule.Global {
				p.links.Touch(&a.touches, name, c.Rule)
			}
		}
		for i := a.locks; i < min(a.locks+stage, len(charges)); i++ {
			p := s.of(&charges[i])
			slots.Prefetch(&p.Mutex)
			if charges[i].Rule.Global {
				slots.Prefetch(&p.links)
			}
		}
	}
}

// fetchCells fetches the cells of the logs among some charges, whose slots are in the cache.
func (s *Store) fetchCells(charges []Charge) {
	var buf [2 * stage]unsafe.Pointer
	cells := buf[:0]
	for i := range charges {
		if c := &charges[i]; c.Rule.Limit.Holds() {
			cells = s.of(c).AppendCells(cells, c.Bucket())
		}
	}
	slots.Fetch(cells)
}

func (s *Store) decideOne(now int64, c *Charge, status *Status, take bool) (allowed bool, in PartitionState) {
	p := s.of(c)
	p.Lock()
	defer p.unlock() // a program with an embedded node may recover from a panic
	p.Peeking = !take && !c.Converts
	if in = p.State(); in != Serving {
		return false, in
	}
	s.charge(status, p, limit.Clamp(now), c, c.Hits, take)
	return status.Allowed || c.Shadow, Serving
}

// decide looks at all charges under the locks of all their partitions, and takes them
// if every enforcing one fits.
func (s *Store) decide(now int64, charges []Charge, statuses []Status, take bool) (allowed bool, in PartitionState) {
	var buf [8]int
	locked := s.lock(charges, buf[:0])
	defer s.unlock(locked)
	for _, p := range locked {
		if in = s.partitions[p].State(); in != Serving {
			return false, in
		}
	}
	for i := 0; i < len(charges) && !take; i++ {
		s.of(&charges[i]).Peeking = !charges[i].Converts
	}
	now = limit.Clamp(now)
	charges = s.withTurn(now, charges)
	allowed, shadows := true, false
	sums := sumUp(charges)
	for i := range charges {
		c := &charges[i]
		s.charge(&statuses[i], s.of(c), now, c, sums.of(charges, i), false)
		allowed = allowed && (statuses[i].Allowed || c.Shadow)
		shadows = shadows || c.Shadow
	}
	if !take {
		return allowed, Serving
	}
	if !allowed {
		s.punish(now, charges, statuses, sums)
		return false, Serving
	}
	if !s.takeAll(now, charges, statuses, false) {
		return false, Serving
	}
	if shadows {
		s.takeAll(now, charges, statuses, true)
	}
	return true, Serving
}

// punish has the enforcing charges that were refused block or drain their buckets, if their limits
// say so, and books their denials.
func (s *Store) punish(now int64, charges []Charge, statuses []Status, sums sums) {
	for i := range charges {
		if c := &charges[i]; (c.Rule.Limit.Block > 0 || c.Rule.Limit.Drain || c.Day != 0) && !c.Shadow && !statuses[i].Allowed {
			s.charge(&statuses[i], s.of(c), now, c, sums.of(charges, i), true)
		}
	}
}

// sums is what [together] returns for each of many charges; nil for few.
type sums []int64

// fewCharges is the number of charges up to which each is compared with all before it, which allocates nothing.
const fewCharges = 2048

func sumUp(charges []Charge) sums {
	if len(charges) <= fewCharges {
		return nil
	}
	all, byBucket := make(sums, len(charges)), map[[2]Hash]int64{}
	for i := range charges {
		c := &charges[i]
		if all[i] = c.Hits; !c.Shadow && c.Intent == Ask {
			name := [2]Hash{c.Hash, c.Rule.Hash}
			all[i] += min(byBucket[name], math.MaxInt64-c.Hits)
			byBucket[name] = all[i]
		}
	}
	return all
}

// of returns the hits that the bucket of the i-th charge must have room for.
func (s sums) of(charges []Charge, i int) int64 {
	if s != nil {
		return s[i]
	}
	return together(charges[:i], &charges[i])
}

// together returns the hits that the bucket of an enforcing charge must have room for:
// its own and those of the charges before it that ask the same bucket.
func together(before []Charge, c *Charge) int64 {
	n := c.Hits
	if c.Shadow || c.Intent != Ask {
		return n
	}
	for i := range before {
		b := &before[i]
		if b.Hash == c.Hash && b.Rule.Hash == c.Rule.Hash && !b.Shadow && b.Intent == Ask {
			n += min(b.Hits, math.MaxInt64-n)
		}
	}
	return n
}

// takeAll takes the shadow charges, or all others, and reports whether all of them could
// be taken. Of the enforcing ones none is taken if one is refused, which happens although
// each fits: several may have found the same room for a new bucket, or charge the reserve
// together.
func (s *Store) takeAll(now int64, charges []Charge, statuses []Status, shadow bool) bool {
	for i := range charges {
		c := &charges[i]
		if c.Shadow != shadow {
			continue
		}
		s.charge(&statuses[i], s.of(c), now, c, c.Hits, true)
		if !shadow && !statuses[i].Allowed {
			s.undo(now, charges[:i], statuses)
			return false
		}
	}
	return true
}

// undo gives back what charges took whose neighbour was refused. Their partitions are
// locked.
func (s *Store) undo(now int64, charges []Charge, statuses []Status) {
	for i := range charges {
		c := &charges[i]
		if c.Shadow {
			continue
		}
		s.giveBack(s.of(c), now, c, nil, statuses[i].Receipt)
		s.charge(&statuses[i], s.of(c), now, c, c.Hits, false)
	}
}

// lock takes the locks of the charges' partitions in partition order and returns which.
func (s *Store) lock(charges []Charge, which []int) []int {
	for i := range charges {
		if p := charges[i].Hash.Partition(); !slices.Contains(which, p) {
			which = append(which, p)
		}
	}
	slices.Sort(which)
	for _, p := range which {
		s.partitions[p].Lock()
	}
	return which
}

func (s *Store) unlock(which []int) {
	for _, p := range which {
		s.partitions[p].unlock()
	}
}
