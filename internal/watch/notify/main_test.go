package notify

import (
	"testing"

	"github.com/weir-io/weir/internal/test/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
