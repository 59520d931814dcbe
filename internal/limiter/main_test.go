package limiter_test

import (
	"testing"

	"go.uber.org/goleak"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

// A check leaves no goroutine behind, whether its deadline passed or not.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
