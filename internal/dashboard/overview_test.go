package dashboard

import (
	"testing"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestExactNeedsEvidence(t *testing.T) {
	for _, tt := range []struct {
		verified, unverified, degraded uint64
		want                           bool
	}{{0, 0, 0, false}, {4, 1041, 0, false}, {50, 3, 0, true}, {4000, 12_000, 0, true}, {4000, 0, 41_000, false}} {
		o := overview{
			Accuracy: &weirv1.Accuracy{Judged: tt.verified, LeftOut: tt.unverified},
			Totals:   &counts{Checks: 100_000, Degraded: tt.degraded},
		}
		if got := o.Exact(); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
}
