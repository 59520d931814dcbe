//go:build linux

package network_test

import (
	"testing"

	"go.uber.org/goleak"
)

// A closed network leaves no goroutine behind.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
