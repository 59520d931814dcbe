package access

import (
	"context"
	"hash/maphash"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/await"
)

// An address may fail failureBurst logins at once, and then one every failureEvery. Further refusals wait for
// their turn, at most longestDelay. Good credentials never wait: many clients may share an address.
const (
	failureBurst = 100
	failureEvery = 100 * time.Millisecond
	longestDelay = 200 * time.Millisecond // below the timeouts of clients, which would take the node for dead

	tolerance = failureBurst * failureEvery
)

// A throttle slows down addresses whose logins fail. Addresses share its slots by a hash, so its memory is fixed.
type throttle struct {
	seed  maphash.Seed
	began time.Time
	slots *[4096]atomic.Int64 // when the failures of a slot are forgotten, in nanoseconds since began
}

func newThrottle() throttle {
	return throttle{seed: maphash.MakeSeed(), began: time.Now(), slots: new([4096]atomic.Int64)}
}

// slot returns the slot of an address. One IPv6 client has a whole /64.
func (t *throttle) slot(address string) *atomic.Int64 {
	from, _ := netip.ParseAddrPort(address) // all clients of a Unix socket are the zero address
	ip := from.Addr().Unmap().As16()
	if from.Addr().Unmap().Is6() {
		clear(ip[8:])
	}
	return &t.slots[maphash.Comparable(t.seed, ip)%uint64(len(t.slots))]
}

// exhausted reports whether the next failure of an address would have to wait.
func (t *throttle) exhausted(address string) bool {
	return time.Duration(t.slot(address).Load())-time.Since(t.began)+failureEvery > tolerance
}

// fail counts a failure, and returns when it may be answered or ctx ends.
func (t *throttle) fail(ctx context.Context, address string) {
	slot, now := t.slot(address), time.Since(t.began)
	for {
		old := slot.Load()
		until := min(max(time.Duration(old), now)+failureEvery, now+tolerance+longestDelay)
		if !slot.CompareAndSwap(old, int64(until)) {
			continue
		}
		if delay := until - now - tolerance; delay > 0 {
			_ = await.Sleep(ctx, delay)
		}
		return
	}
}
