package limiter_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
)

// cutRegions are out of reach.
type cutRegions func(context.Context, []bucket.Charge)

func (cutRegions) Behind() bool { return true }

func (r cutRegions) Reset(ctx context.Context, charges []bucket.Charge) []string {
	r(ctx, charges)
	return []string{"us"}
}

func cutWorld(t *testing.T, reset cutRegions) *world {
	w := newWorld(t, `domain: shop
policies:
- {name: near, key: [], limits: [{algorithm: fixed_window, rate: 50/day}]}
- {name: far, global: true, key: [client], limits: [{algorithm: fixed_window, rate: 90/day}]}`)
	w.Limiter = limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Decider: w.local, Keys: w.local, Clock: w.local, CheckTimeout: time.Second, Regions: reset,
	})
	return w
}

func TestARegionThatIsBehindDegradesOnlyGlobalLimits(t *testing.T) {
	w, r := cutWorld(t, nil), request("shop", "client", "acme")
	r.Hits, r.Reserve = 10, true
	v := w.check(t, r)
	if !v.Allowed || limiter.DegradedName(v.Degraded) != "region" || v.Limits[0].Degraded != 0 {
		t.Errorf("verdict %+v, want it allowed, and degraded by its second limit only", v)
	}
	left, err := w.Settlement(t.Context(), v.AppendReservation(nil), map[string]int64{"": 3})
	if err != nil || left[0].Degraded != 0 || left[1].Degraded != bucket.Region || left[1].Remaining != 87 {
		t.Errorf("Settlement = %+v, %v; want 87 left of the second limit, and only that one degraded", left, err)
	}
}

func TestAResetGoesToTheOtherRegionsFirst(t *testing.T) {
	var w *world
	r := request("shop", "client", "acme")
	w = cutWorld(t, func(ctx context.Context, charges []bucket.Charge) {
		_, timed := ctx.Deadline()
		if left := w.check(t, r).Limits[1].Remaining; timed || len(charges) != 1 || !charges[0].Rule.Global || left != 88 {
			t.Errorf("the regions reset %v at %d left, with a deadline: %v; want the global charge at 88", charges, left, timed)
		}
	})
	w.check(t, r)
	if _, unreached, err := w.ResetEverywhere(t.Context(), r, ""); err != nil || !slices.Equal(unreached, []string{"us"}) {
		t.Errorf("ResetEverywhere = %v, %v; want us", unreached, err)
	}
	far := w.check(t, r).Limits[1]
	if unreached, err := w.ResetHashEverywhere(t.Context(), far.Policy, far.Hash); err != nil || len(unreached) != 1 {
		t.Errorf("ResetHashEverywhere = %v, %v; want us", unreached, err)
	}
	if _, unreached, err := w.ResetEverywhere(t.Context(), r, "near"); err != nil || unreached != nil {
		t.Errorf("ResetEverywhere of a regional policy = %v, %v", unreached, err)
	}
}
