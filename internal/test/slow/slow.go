// Package slow keeps long repetitions out of plain `go test`. With the build tag slow, they run in full.
//
// `make slow-test` tests every package that imports this one with that tag, and CI runs that target.
package slow

import "testing"

// Only skips a test unless it is built with the tag slow. Its feature must keep another test in plain `go test`.
func Only(t testing.TB) {
	t.Helper()
	if !Enabled {
		t.Skip("it takes long: add -tags slow, or run `make slow-test`")
	}
}

// Size returns full with the tag slow, and short without it.
func Size(short, full int) int {
	if Enabled {
		return full
	}
	return short
}
