//go:build slow

package fleet

import (
	"testing"

	"github.com/weir-io/weir/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.CollectLess()
	suite.Main(m)
}
