//go:build slow

package examples

import (
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/suite"
)

var binaries process.Binaries

func TestMain(m *testing.M) {
	defer binaries.Remove()
	suite.Overlap()
	m.Run()
}
