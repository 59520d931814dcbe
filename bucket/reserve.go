package bucket

import (
	"math/bits"
	"time"
)

// fullRetry is the retry time of hits that found no memory: any moment may free some.
const fullRetry = time.Second

// full decides hits for which memory has no room, by their rule's fail mode.
func (s *Store) full(status *Status, now int64, c *Charge, n int64, take bool) {
	rule := c.Rule
	most := rule.Limit.Most()
	switch rule.FailMode {
	case FailOpen:
		*status = Status{Allowed: true, Degraded: Memory, Limit: most, Remaining: most}
		return
	case FailClosed:
	default:
		r := &s.reserve
		r.mu.Lock()
		defer r.mu.Unlock()
		if s.ask(status, r, s.reserveOf(c), now, rule, n, take) {
			status.Degraded = Memory
			return
		}
	}
	*status = Status{Degraded: Memory, Limit: most, RetryAfter: fullRetry}
}

// reserveWays returns over how many buckets of the reserve the keys of one limit are spread in a store of so
// many bytes. The reserve has room for those of five limits at least.
func reserveWays(memory int64) int { return int(min(max(memory>>16, 16), 256)) }

// reserveOf returns the name of the bucket in the reserve that the key of c shares with others.
func (s *Store) reserveOf(c *Charge) Hash {
	return c.Rule.Reserve().Xor(Hash{Lo: uint64(homeOf(c.Hash, s.reserveWays))})
}

// Reserve returns the name of a rule's first bucket in the reserve. Limits of other policies may
// have the same own hash, which comes from the limit's name alone: the numbers tell them
// apart. The upper half stays, for Release, which knows no numbers.
func (r *Rule) Reserve() Hash {
	const odd = 0x9e3779b97f4a7c15
	l := &r.Limit
	lo := r.Hash.Lo
	for _, v := range [...]int64{int64(l.Algorithm), int64(l.Calendar), l.Count, int64(l.Period), l.Burst, int64(l.MaxWait), int64(l.TTL)} {
		hi, mixed := bits.Mul64(lo^uint64(v), odd)
		lo = hi ^ mixed + odd
	}
	for _, b := range []byte(l.ZoneName()) {
		lo = bits.RotateLeft64(lo^uint64(b), 8) * odd
	}
	return Hash{r.Hash.Hi, lo}
}
