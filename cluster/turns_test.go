package cluster

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/ring"
)

// The log goes on with its tables while and after the node closes, and checks may still be
// under way.
func TestTableAppliedAfterClose(t *testing.T) { bubble.Run(t, testTableAppliedAfterClose) }

func testTableAppliedAfterClose(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	awaitRights(t, members...)
	now, cancel := context.WithCancel(t.Context())
	cancel()
	_ = members[0].Close(now)
	members[0].TableApplied(tableOf(2, members, func(int) int { return 1 }))
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(1, 1), window(9, 1, bucket.FailLocal))})
	if b.Items[0].Err != nil || !b.Items[0].Allowed || b.Statuses[0].Degraded != bucket.OwnRight {
		t.Errorf("%+v %+v, want the own right", b.Items[0], b.Statuses[0])
	}
}

// Hits that are admitted as soon as a row has arrived stay counted: this node owns the
// row before any check uses the table that brings it.
func TestRowsCountFromTheStart(t *testing.T) {
	t.Parallel()
	members := startMembers(t, 2)
	rule := window(1, 1, bucket.FailClosed)
	item := []bucket.Charge{hit(keyAt(bucket.Partitions-1, 1), rule)}
	var admitted, stop atomic.Int64
	var wg sync.WaitGroup
	wg.Go(func() {
		statuses := make([]bucket.Status, 1)
		for stop.Load() == 0 {
			v := members[0].view.Load()
			// An admission is not counted here if a newer table came meanwhile: it belongs to the
			// time before the move.
			if !v.Owns(item) {
				continue
			}
			if taken, _ := members[0].stores.Own.Take(members[0].clock.Now(), item, statuses); taken && members[0].view.Load().Table == v.Table {
				admitted.Add(1)
			}
		}
	})
	rounds := int64(slow.Size(20, 150))
	for epoch := ring.Epoch(1); epoch <= ring.Epoch(2*rounds); epoch += 2 {
		members[0].TableApplied(tableOf(epoch, members, func(int) int { return 0 }))
		was := admitted.Load()
		for began := time.Now(); admitted.Load() == was && time.Since(began) < time.Millisecond; {
			runtime.Gosched()
		}
		members[0].TableApplied(tableOf(epoch+1, members, func(int) int { return 1 }))
	}
	stop.Store(1)
	wg.Wait()
	if got := admitted.Load(); got > rounds {
		t.Errorf("%d admitted of a limit of 1 while the row was here %d times", got, rounds)
	}
}

// While the queue to one owner is full, items of other owners are decided exactly, and their
// circuit breakers stay closed.
func TestFullQueueDelaysNoOtherOwner(t *testing.T) { bubble.Run(t, testFullQueueDelaysNoOtherOwner) }

func testFullQueueDelaysNoOtherOwner(t *testing.T) {
	members := startMembers(t, 2)
	withFullQueue(t, members, func(p int) int { return 1 + p%2 })
	rule := window(100, 1, bucket.FailLocal)
	for range 2 * exchange.BreakerRow {
		b := decide(members[0], 200*time.Millisecond, false, []bucket.Charge{hit(keyAt(1, 1), rule)}, []bucket.Charge{hit(keyAt(0, 1), rule)})
		if !errors.Is(b.Items[0].Err, charge.ErrShed) {
			t.Fatalf("the item of the full queue: %+v, want %v", b.Items[0], charge.ErrShed)
		}
		if it := &b.Items[1]; it.Err != nil || !it.Allowed || b.Statuses[1].Degraded != 0 {
			t.Fatalf("the item of the other owner: %+v %+v, want its owner's answer", it, b.Statuses[1])
		}
	}
}

// A refusal is answered in time, although an owner that took does not say that it gave back.
func TestRefundIsNotWaitedForToTheEnd(t *testing.T) { bubble.Run(t, testRefundIsNotWaitedForToTheEnd) }

func testRefundIsNotWaitedForToTheEnd(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 3 }))
	takes, refuses := hit(keyAt(1, 1), window(9, 1, bucket.FailLocal)), hit(keyAt(2, 1), window(1, 2, bucket.FailLocal))
	decide(members[0], aWhile, false, []bucket.Charge{refuses})
	const delay = 4 * time.Millisecond
	bubble.Network().Add(memnet.Fault{Port: members[2].port(), Direction: memnet.Responses, Delay: delay})
	hanging := make(chan func(), 1)
	time.AfterFunc(delay/2, func() { hanging <- members[1].hang() }) // between its take and its refund
	began := time.Now()
	b := decide(members[0], aWhile, false, []bucket.Charge{takes, refuses})
	if it, took := b.Items[0], time.Since(began); it.Allowed || it.Err != nil || b.Statuses[0].Degraded != 0 || took > aWhile/2 {
		t.Errorf("%+v after %v, want the owners' refusal long before the caller has gone", it, took)
	}
	(<-hanging)()
	if got := remaining(members[1], takes); got != 9 {
		t.Errorf("%d remain at the owner that took, want 9", got)
	}
}
