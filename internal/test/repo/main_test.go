package repo

import (
	"fmt"
	"os"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap()
	if err := os.Chdir("../../.."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer binaries.Remove()
	m.Run()
}

var binaries process.Binaries

// build returns the path of the binary. It is built once for all tests.
func build(t *testing.T) string {
	t.Helper()
	return binaries.Of(t, ".")
}
