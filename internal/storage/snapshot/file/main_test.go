package file_test

import (
	"testing"

	"go.uber.org/goleak"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
