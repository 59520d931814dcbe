package forward

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// takeAll returns the receipts of all releases that are due.
func takeAll(q *pendingReleases, now time.Duration) (receipts []bucket.Receipt) {
	for round := q.take(now); round != nil; round = q.take(now) {
		for _, p := range round {
			receipts = append(receipts, p.Receipt)
		}
	}
	return receipts
}

func TestPendingReleasesAreKeptAsFarAsMemoryHasRoom(t *testing.T) {
	const releases = 655_360
	for memory, want := range map[int64]int{1 << 30: releases, 0: 65_536} {
		store := bucket.NewStore(bucket.Config{Memory: memory})
		q := newPendingReleases(store)
		for receipt := range bucket.Receipt(releases) {
			q.add([]charge.Permit{{Receipt: receipt}}, 0)
		}
		got := takeAll(q, 0)
		if len(got) != want || got[want-1] != releases-1 || !slices.IsSorted(got) {
			t.Errorf("with %d bytes, %d releases are kept; want the newest %d in their order", memory, len(got), want)
		}
		if lent := store.Usage().Bytes; lent != 0 {
			t.Errorf("the empty queue has %d bytes of the store", lent)
		}
	}
}

func TestPendingReleasesWaitUntilTheyAreDue(t *testing.T) {
	q := newPendingReleases(bucket.NewStore(bucket.Config{}))
	var want [2][]bucket.Receipt // by the second at which they are due
	for receipt := range bucket.Receipt(5000) {
		second := min(receipt%3, 1)
		q.add([]charge.Permit{{Receipt: receipt}}, time.Duration(second)*time.Second)
		want[second] = append(want[second], receipt)
	}
	for second := range want {
		if got := takeAll(q, time.Duration(second)*time.Second); !slices.Equal(got, want[second]) {
			t.Errorf("after %d s: got %d releases, want %d in their order", second, len(got), len(want[second]))
		}
	}
}
