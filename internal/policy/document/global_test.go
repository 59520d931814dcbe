package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestGlobal(t *testing.T) {
	for _, tt := range []struct{ global, limit, want string }{
		{"true", "sliding_log, rate: 256/m", "warnings: <nil>"},
		{"true", "token_bucket, rate: 100/s, burst: 50", "warnings: <nil>"},
		{"false", "concurrency, permits: 1", "warnings: <nil>"},
		{"true", "leaky_bucket, rate: 100/s, burst: 49", "from 49 to at least 50"},
		{"true", "sliding_log, rate: 257/m", "at most 256"},
		{"true", "concurrency, permits: 1", "concurrency cannot be global"},
		{"true", "fixed_window, rate: 1/h, anchor: first_hit", "first_hit cannot be global"},
		{"true, adapt: {signal: s, latency: 1s}", "token_bucket, rate: 9/s", "adaptive policy cannot be global"},
		{"eu", "token_bucket, rate: 9/s", "want true or false"},
	} {
		d, err := document.Parse("", []byte(doc("a", "name: p, global: "+tt.global+", limits: [{algorithm: "+tt.limit+"}]")))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("warnings: ", d.Warnings.Err())
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%v: got %s", tt, got)
		}
	}
}

func TestALimitOfAnotherFamilyIsNew(t *testing.T) {
	const form = "name: p, global: %v, limits: [{algorithm: %s, rate: 9/m}]"
	old := parse(t, doc("a", fmt.Sprintf(form, true, "sliding_log")))
	for _, tt := range []struct {
		global           bool
		algorithm, fresh string
	}{
		{true, "sliding_window", ""},
		{false, "sliding_log", "global changes"},
		{true, "token_bucket", `global limit "1" changes between a bucket and a window`},
	} {
		d := parse(t, doc("a", fmt.Sprintf(form, tt.global, tt.algorithm)))
		d.LimitBirths = document.NextBirths(old, d, bucket.Additive, 7)
		fresh, born := document.Diff(old, d)[0].FreshKeys, d.Births()[0][0]
		if fresh != tt.fresh || (born == 7) != (tt.fresh != "") {
			t.Errorf("%v: fresh keys %q, born at %d", tt, fresh, born)
		}
	}
}
