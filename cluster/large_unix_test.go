//go:build unix

package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
)

// processorTime returns what this process has used of the processors: other processes do not change
// it.
func processorTime(t *testing.T) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// A batch as large as batches get costs what its items cost, even if its items meet
// several owners, shadows wait for verdicts and this node refuses some.
//
// It compares processor time, because there is nothing to count: a scan of all items for each item
// allocates nothing and sends no more frames. Page faults add to that time until the heap has
// grown, so the fastest run of each size counts. The bound of 4 lies far from both 1 and 32.
func TestLargeBatchesCostWhatTheirItemsCost(t *testing.T) {
	bubble.Run(t, testLargeBatchesCostWhatTheirItemsCost)
}

func testLargeBatchesCostWhatTheirItemsCost(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 2 }))
	rule, shut := window(1e9, 1, bucket.FailLocal), window(0, 2, bucket.FailLocal)
	batch := func(items int) *charge.Batch {
		b := &charge.Batch{}
		for i := range items {
			own, far, shadow := hit(keyAt(2*i%1024, i), rule), hit(keyAt(2*i%1024+1, i), rule), hit(keyAt(2*i%1024+1, i), rule)
			shadow.Shadow = true
			if i%2 == 0 {
				own.Rule = shut
			}
			b.Items = append(b.Items, charge.Item{First: int32(3 * i), End: int32(3*i + 3)})
			b.Charges = append(b.Charges, own, far, shadow)
		}
		b.Statuses = make([]bucket.Status, len(b.Charges))
		return b
	}
	took := func(items int) time.Duration {
		b := batch(items)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		began := processorTime(t)
		members[0].Decide(ctx, b)
		d := processorTime(t) - began
		for i := range b.Items {
			if b.Items[i].Err != nil || b.Items[i].Allowed != (i%2 == 1) {
				t.Fatalf("item %d of %d: %+v", i, items, b.Items[i])
			}
		}
		return d
	}
	// Both sizes decide as many items: one small batch alone would escape the garbage collector.
	all := func(items int) (sum time.Duration) {
		for range 8_000 / items {
			sum += took(items)
		}
		return sum
	}
	few, many := min(all(250), all(250)), patience
	eventually(t, "a large batch to cost what its items cost", func() error {
		few, many = min(few, all(250)), min(many, all(8_000))
		if many > 4*few { // they should be equal; looking at all items for each costs 32 times as much
			return fmt.Errorf("8,000 items take %v in batches of 250 and %v in one", few, many)
		}
		return nil
	})
}
