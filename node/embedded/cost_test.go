//go:build !race

package embedded_test

import (
	"runtime"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/embedded"
)

// The race detector makes pools drop their items, so it would add allocations.
func TestAllowedCheckAllocatesAtMostTwice(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const limit = 1_000_000
		for name, n := range map[string]*embedded.Node{
			"alone": start(t, embedded.Config{Policies: perDay(limit)}), "with seeds": startCopy(t, 1, perDay(limit)),
		} {
			for call, check := range map[string]func() (client.Verdict, error){
				"Check": func() (client.Verdict, error) { return n.Client().Check(t.Context(), user("ann")) },
				"Limit": func() (client.Verdict, error) { return n.Client().Limit(t.Context(), "shop", "ann", "1000000/m") },
			} {
				allocations := testing.AllocsPerRun(1000, func() {
					if v, err := check(); err != nil || v.Reason != client.OK || v.Degraded {
						t.Fatalf("got %+v, %v; want an exact verdict that allows", v, err)
					}
				})
				t.Logf("%s, %s: %v allocations", name, call, allocations)
				if allocations > 2 {
					t.Errorf("%s, %s: want at most 2 allocations", name, call)
				}
			}
		}
	})
}

func TestLoneNodeHasFewGoroutines(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		before := runtime.NumGoroutine()
		wantRemaining(t, start(t, embedded.Config{Policies: perDay(2)}), user("ann"), 1)
		started := runtime.NumGoroutine() - before
		t.Logf("%d goroutines", started)
		if started > 100 {
			t.Error("want at most 100 goroutines")
		}
	})
}
