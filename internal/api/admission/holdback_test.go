package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/api/fairqueue"
)

func TestRefusalsOfAFloodAreHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1 << 30)
		b.Queue = fairqueue.New(fairqueue.Config{Timeout: time.Second}) // it has no room, and refuses every call at once
		time.Sleep(time.Minute)
		for _, row := range []struct {
			what        string
			pause       time.Duration
			calls, size int
			deadline    time.Duration
			want        time.Duration
		}{
			{"many small calls", 0, 5000, fairqueue.SmallCall, time.Minute, 0},
			{"a few large calls", 0, 4, 1 << 20, time.Minute, 0},
			{"a little more", 0, 1, 512 << 10, time.Minute, 125 * time.Millisecond},
			{"a flood", 0, 100, 1 << 20, time.Minute, maxHoldBack},
			{"a flood with short deadlines", 0, 100, 1 << 20, 100 * time.Millisecond, 50 * time.Millisecond},
			{"a call of another connection meanwhile", 0, 1, 100, time.Minute, 0},
			{"a large call after the flood", time.Second, 1, 1 << 20, time.Minute, 0},
		} {
			time.Sleep(row.pause)
			ctx, cancel := context.WithTimeout(t.Context(), row.deadline)
			c, began := b.Client(func() {}), time.Now()
			for range row.calls {
				if _, refused := c.Enter(ctx, row.size, func() string { return "shop" }); refused == nil {
					t.Fatal("a call was admitted")
				}
			}
			c.HoldBack(ctx)
			if got := time.Since(began); got != row.want {
				t.Errorf("%s: held back for %v, want %v", row.what, got, row.want)
			}
			cancel()
		}
	})
}
