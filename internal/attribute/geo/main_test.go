package geo_test

import (
	"testing"

	"go.uber.org/goleak"
)

// A closed database watches its file no longer.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
