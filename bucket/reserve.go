package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/slots"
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
		if take && n > 0 && c.Day != 0 && rule.Limit.Algorithm != Concurrency {
			status.Receipt = ofReserve // it names no hits, but lets an undo reach their booking
		}
		return
	case FailClosed:
	default:
		r := &s.reserve
		r.Lock()
		defer r.unlock()
		r.Peeking = s.of(c).Peeking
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
	return c.Rule.Reserve().Xor(Hash{Lo: uint64(slots.Home(c.Hash, s.reserveWays))})
}
