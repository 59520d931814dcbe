package bucket

import (
	"math"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/internal/slots"
)

// A bucket that was reset stays known while receipts from before may come.
func TestResetIsRemembered(t *testing.T) {
	s := NewStore(Config{Memory: 1 << 20})
	c := []Charge{{Rule: &Rule{Limit: Limit{Algorithm: TokenBucket, Count: 10, Period: time.Second, Burst: 10}}, Hits: 1}}
	const start = int64(1e18)
	s.Take(start, c, make([]Status, 1))
	s.Reset(start, &c[0])
	s.of(&c[0]).Change(c[0].Bucket(), func(sl *slots.Slot, _ *Rule) bool {
		sl.Until = -1 // on trial, or it would stay for having been used lately
		return true
	})
	const resetHold = int64(10 * time.Second)
	s.Sweep(start+resetHold-1, math.MaxInt)
	if s.Live(0) != 1 {
		t.Error("forgotten at once")
	}
	s.Sweep(start+resetHold, math.MaxInt)
	if s.Live(0) != 0 {
		t.Error("never forgotten")
	}
}

// A few busy keys keep their slots although they are neutral, and lose them once they are idle.
func TestBusyKeysKeepTheirSlots(t *testing.T) {
	s := NewStore(Config{Memory: 1 << 20})
	rule := &Rule{Limit: Limit{Algorithm: TokenBucket, Count: 1e6, Period: time.Second, Burst: 1e6}}
	now, key := int64(1e18), uint64(0)
	live := func(keys int, apart time.Duration) int {
		for range keys {
			now, key = now+int64(apart), key+1
			s.Take(now, []Charge{{Hash: Hash{Hi: key}, Rule: rule, Hits: 1}}, make([]Status, 1))
		}
		return s.Live(0)
	}
	if got := live(10, time.Millisecond); got != 10 {
		t.Errorf("%d of 10 busy keys have a slot", got)
	}
	if got := live(100, time.Minute); got > 5 {
		t.Errorf("%d idle keys have a slot", got)
	}
}
