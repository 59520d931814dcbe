// Package suite runs the tests of packages that spend most of their time waiting for nodes, timeouts or sockets.
package suite

import (
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"

	"go.uber.org/goleak"

	_ "github.com/weir-io/weir/internal/test/testenv" // isolates the tests from the user's environment
)

// atOnce is how many parallel tests run at a time, also on a machine with fewer processors.
const atOnce = 6

// Overlap lets more tests run in parallel than the machine has processors, unless the command line sets -parallel.
// A TestMain calls it before the flags are parsed.
func Overlap() {
	if err := flag.Set("test.parallel", strconv.Itoa(max(atOnce, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}

// CollectLess makes the garbage collector run a third as often, unless GOGC is set. That saves processor time, and
// doubles the heap.
func CollectLess() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(300)
	}
}

// Main calls [Overlap], runs the tests and exits. It fails if they leave a goroutine behind.
func Main(m *testing.M) {
	Overlap()
	// memberlist does not wait for a probe that is under way when it is shut down. The probe ends by itself.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
