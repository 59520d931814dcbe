package overlay_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

func TestFirstHitHeals(t *testing.T) {
	const never = -1
	minute := func(n int) int64 { return noon + int64(n)*int64(time.Minute) }
	for name, c := range map[string]struct {
		copied, owner, share, heal int // the minutes of 10 hits in the copy, 10 at the owner, 5 on rights, and the healing
		left                       int64
		reset                      time.Duration
	}{
		"only the share":                {never, never, 7, 10, 95, 57 * time.Minute},
		"the owner began":               {never, 3, 7, 10, 85, 53 * time.Minute},
		"the share began":               {never, 9, 7, 10, 85, 57 * time.Minute},
		"the share has ended":           {never, 30, 7, 70, 90, 20 * time.Minute},
		"in the window of the copy":     {3, 3, 50, 55, 85, 8 * time.Minute},
		"the window of the copy ended":  {3, 3, 50, 65, 100, 0},
		"the next window is left alone": {3, 64, 50, 65, 90, 59 * time.Minute},
	} {
		r, copied, owner := ruleOf(bucket.FixedWindow, 100, time.Hour), newStore(), newStore()
		r.Limit.FirstHit = true
		if c.copied != never {
			take(copied, minute(c.copied), hits(r, 10))
		}
		if c.owner != never {
			take(owner, minute(c.owner), hits(r, 10))
		}
		o := overlay.New(copied, 1<<20)
		onRight(o, minute(c.share), hits(r, 5), 50)
		if cancelled := onRight(o, minute(c.share), hits(r, 2), 50); !o.Refund(minute(c.share), hits(r, 2), cancelled.Receipt) {
			t.Errorf("%s: the refund found nothing", name)
		}
		deliver(t, o, owner, minute(c.heal))
		if got := take(owner, minute(c.heal), hits(r, 0)); got.Remaining != c.left || got.Reset != c.reset {
			t.Errorf("%s: %+v, want %d left for %v", name, got, c.left, c.reset)
		}
	}
}
