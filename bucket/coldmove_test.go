package bucket

import (
	"testing"
	"time"
)

// A partition that has lost all its copies stays cold, and its later owners inherit that.
func TestColdPartitionMarksKeyedCallsOnlyWhileACopyMayCome(t *testing.T) {
	move := func(b *testBooks) *testBooks {
		b.SetState(0, Cut)
		next := b.successor()
		next.SetHeader(0, b.Header(b.now, 0))
		return next
	}
	restart := func(b *testBooks) *testBooks {
		b.CloseLedger()
		next := newBooks(t)
		next.now = b.now + int64(time.Second)
		next.SetHeader(0, Header{Time: next.now, ColdSince: next.now})
		if _, err := next.Resume(next.now, 0, b.Store); err != nil {
			t.Fatal(err)
		}
		return next
	}
	for name, tt := range map[string]struct {
		after  time.Duration
		change func(*testBooks) *testBooks
		marked bool
	}{
		"a move soon after the loss":             {time.Minute, move, true},
		"a move long after the loss":             {2 * time.Hour, move, false},
		"a restart, which may bring a node back": {2 * time.Hour, restart, true},
	} {
		b := newBooks(t)
		b.SetHeader(0, Header{Time: b.now, ColdSince: b.now})
		b.do(Ask, 1, nil)
		b.now += int64(tt.after)
		b = tt.change(b)
		b.do(Report, 5, &Extra{Once: 1})
		b.want(name, "6/0 | 6/0")
		if entries, _ := b.read(false); entries[0].Degraded != tt.marked {
			t.Errorf("after %s: marked is %t, want %t", name, entries[0].Degraded, tt.marked)
		}
	}
}
