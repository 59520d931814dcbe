package repo

import (
	"flag"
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

var runCommands = flag.Bool("commands", false, "build the binary, and run the commands of the docs")

// build returns the path of the binary, which is built once for all tests. Without -commands it skips the test.
func build(t *testing.T) string {
	t.Helper()
	if !*runCommands {
		t.Skip("run `make docs-test`")
	}
	return binaries.Of(t, ".")
}
