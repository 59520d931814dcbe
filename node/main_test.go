package node_test

import (
	"flag"
	"runtime"
	"strconv"
	"testing"

	"go.uber.org/goleak"
)

// A node that was closed, or refused to start, leaves no goroutine behind. memberlist does not
// wait for a probe under way when it is shut down; that ends by itself.
func TestMain(m *testing.M) {
	// The parallel tests mostly wait for leases and elections, so more of them fit than there are processors.
	// The command line overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(max(4, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
