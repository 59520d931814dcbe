//go:build slow

package examples

import (
	"testing"

	"github.com/weir-io/weir/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap()
	m.Run()
}
