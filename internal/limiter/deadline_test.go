package limiter_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
)

func TestDeadlineOfNames(t *testing.T) {
	const timeout = 500 * time.Millisecond
	w := newWorld(t, `{domain: shop, policies: [{name: plan, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 9/d}]}]}`)
	for name, tt := range map[string]struct{ decision, wantLeft time.Duration }{
		"they get the rest of the check's time": {300 * time.Millisecond, 200 * time.Millisecond},
		"they get new time after a stall":       {2 * timeout, timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			var left []time.Duration
			decide := func(ctx context.Context, b *charge.Batch) {
				deadline, _ := ctx.Deadline()
				if b.Charges[0].Extra == nil {
					time.Sleep(tt.decision)
					b.Items[0].Allowed, b.Statuses[0].Allowed, b.Statuses[0].Unnamed = true, true, true
				} else if ctx.Err() == nil {
					left = append(left, time.Until(deadline))
				}
			}
			l := limiter.New(limiter.Config{
				Policies: w.snapshot.Load, CheckTimeout: timeout, Decider: scripted{decide},
				Namer: func(*policy.Snapshot, *policy.Reader, *limiter.LimitStatus) string { return "a" },
			})
			l.Check(t.Context(), &limiter.Batch{Requests: []limiter.Request{request("shop", "client", "a")}})
			if !slices.Equal(left, []time.Duration{tt.wantLeft}) {
				t.Errorf("%s: names were sent with %v left, want once with %v", name, left, tt.wantLeft)
			}
		})
	}
}
