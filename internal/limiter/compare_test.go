package limiter_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/rollout/compare"
)

// startRollout puts a candidate of the version 100 beside the document of the domain shop.
func startRollout(t *testing.T, w *world, candidate string, percent int) {
	t.Helper()
	d, err := document.Parse("candidate.yaml", []byte(candidate))
	if err != nil {
		t.Fatal(err)
	}
	s, err := w.snapshot.Load().WithRollout(nil, policy.Rollout{Domain: "shop", Version: 100, Percent: percent, Candidate: d})
	if err != nil {
		t.Fatal(err)
	}
	w.snapshot.Store(s)
}

func TestARolloutComparesAllReadings(t *testing.T) {
	const text = `domain: shop
policies:
- {name: export, routes: [%q], meter: %t, key: [], limits: [{algorithm: fixed_window, rate: %d/day}]}`
	for _, route := range []string{"/projects/*/export", "/projects/*/*/export", "/projects/**"} {
		for _, metered := range []bool{false, true} {
			for _, percent := range []int{0, 100} {
				w := newWorld(t, fmt.Sprintf(text, route, metered, 3))
				startRollout(t, w, fmt.Sprintf(text, route, metered, 1), percent)
				for range 5 {
					w.check(t, request("shop", "path", "/projects/a/b/export", "weir.raw_path", "/projects/a%2Fb/export"))
				}
				want := compare.Counts{Requests: 5, BothDenied: 2, NowDenied: 2}
				if got := w.Meter().Figures("shop", 100).Counts; got != want {
					t.Errorf("%s, metered %t, at %d%%: got %+v, want %+v", route, metered, percent, got, want)
				}
			}
		}
	}
}

func TestARolloutLeavesOutReadingsThatDifferentArmsDecide(t *testing.T) {
	const text = `domain: shop
policies:
- {name: each, key: [path], limits: [{algorithm: fixed_window, rate: 3/day}]}`
	w := newWorld(t, text)
	startRollout(t, w, strings.Replace(text, "3/day", "1/day", 1), 50)
	var oneArm uint64
	const checks = 40
	for i := range checks {
		path := fmt.Sprintf("/x%d/a%[1]d", i)
		if v := w.check(t, request("shop", "path", path, "weir.raw_path", "/"+path)); v.Limits[0].Policy == v.Limits[1].Policy {
			oneArm++
		}
	}
	if got := w.Meter().Figures("shop", 100).Requests; got != oneArm || got == 0 || got == checks {
		t.Errorf("compared %d of %d checks, want the %d that one arm has decided", got, checks, oneArm)
	}
}
