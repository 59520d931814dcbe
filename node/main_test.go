package node_test

import (
	"testing"

	"github.com/weir-io/weir/internal/base/timers"
	"github.com/weir-io/weir/internal/test/suite"
)

func TestMain(m *testing.M) {
	timers.Halve()
	suite.CollectLess()
	suite.Main(m)
}
