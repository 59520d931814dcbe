package limiter_test

import (
	"testing"

	"github.com/weir-io/weir/limiter"
)

func TestDeprecatedBounds(t *testing.T) {
	got := [...]int{limiter.MaxAttributes, limiter.MaxName, limiter.MaxValue, limiter.MaxItems}
	if want := [...]int{32, 64, 2048, 10_000}; got != want {
		t.Errorf("bounds = %v, want %v as in release 0215ba2", got, want)
	}
}
