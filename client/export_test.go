package client

import (
	"testing"
	"time"
)

// SetCallAge changes callAge for a test that runs alone, before it makes its clients.
func SetCallAge(t *testing.T, age time.Duration) {
	before := callAge
	callAge = age
	t.Cleanup(func() { callAge = before })
}
