package oracle

import (
	"math"
	"testing"
)

func TestUpperBound(t *testing.T) {
	for _, c := range []struct {
		wrong, all int
		want       float64
	}{{0, 0, 1}, {0, 1, 0.95}, {1, 10, 0.3942}, {5, 100, 0.1023}, {0, 1e6, 2.996e-6}, {5000, 10_000, 0.5083}} {
		if got := UpperBound(c.wrong, c.all); math.Abs(got/c.want-1) > 1e-3 {
			t.Errorf("%d of %d: %v, want %v", c.wrong, c.all, got, c.want)
		}
	}
}
