package usage_test

import (
	"fmt"
	"testing"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// With a budget of one check a second, nearly every single check goes through a stripe.
func TestSkippedChecksCountAsDistinctInTheirOwnSpanAndDomain(t *testing.T) {
	w := newWorld(t, 1, 8<<20, 1)
	want := func(domain, window string, distinct int) {
		t.Helper()
		out, err := w.counters[0].ByAttribute(t.Context(), &weirv1.GetUsageRequest{Domain: domain, By: "user", Window: window})
		if got := int(out.GetDistinct()); err != nil || got < distinct-2 || got > distinct+2 {
			t.Errorf("%s in %s: %d users, %v; want about %d", domain, window, got, err, distinct)
		}
	}
	for i := range 60 {
		w.check(0, 1, request("shop", "user", fmt.Sprint("early", i)))
		w.check(0, 1, request("db", "user", fmt.Sprint("other", i%30)))
	}
	w.buckets.Time.Add(int64(2 * time.Minute))
	for i := range 20 {
		w.check(0, 1, request("shop", "user", fmt.Sprint("late", i)))
	}
	want("shop", "1m", 20)
	want("shop", "10m", 80)
	want("db", "1m", 0)
	want("db", "10m", 30)
}
