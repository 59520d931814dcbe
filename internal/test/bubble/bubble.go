// Package bubble runs tests of whole nodes in virtual time, on a network in memory.
//
// Inside a bubble of testing/synctest, the clock advances only while all goroutines wait. Work takes no time there, so
// a stall of the machine changes no result. The network belongs to the whole process, so only one bubble runs at a time.
package bubble

import (
	"context"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/memnet"
)

// Start is the time at which each test begins: noon of a Thursday in the middle of a month.
var Start = time.Date(2025, time.March, 13, 12, 0, 0, 0, time.UTC)

// windDown is how long the clock runs on after a test, because memberlist does not wait for its probes when it stops.
const windDown = time.Minute

var current atomic.Pointer[memnet.Network]

// Network returns the network of the running bubble, or nil outside one.
func Network() *memnet.Network { return current.Load() }

// Run runs a test in virtual time. It panics if t is parallel. The test cannot call t.Run or t.Parallel.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Setenv("TEST_IN_BUBBLE", t.Name())                    // package testing refuses this in a parallel test
	if _, isSet := os.LookupEnv("XDG_STATE_HOME"); !isSet { // all bubbles have the same ports, by which services find their data
		t.Setenv("XDG_STATE_HOME", t.TempDir())
	}
	initGlobals()
	if raceDetector {
		// The runtime gives all timers of a bubble one state of the race detector. If two threads run timers at once, the
		// detector aborts. It still finds races on one thread, because it compares the order of synchronization.
		procs := runtime.GOMAXPROCS(1)
		defer runtime.GOMAXPROCS(procs)
	}
	network := memnet.New()
	defer replaceNetwork(network)()
	defer seed(t.Name(), network)()
	emptyPools()
	defer emptyPools()
	defer watchClock()()
	skipped := false
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(Start))
		t.Cleanup(func() {
			skipped = t.Skipped()
			http.DefaultClient.CloseIdleConnections()
			time.Sleep(windDown)
		})
		test(t)
	})
	if skipped {
		t.SkipNow() // synctest reports a skipped test as passed
	}
}

// Subtest runs a subtest of t in a bubble of its own.
func Subtest(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Run(t, test) })
}

// Step runs a named part of a test inside its bubble, where t.Run is not allowed. The name goes to the test's log.
func Step(t *testing.T, name string, step func(*testing.T)) {
	t.Helper()
	t.Log("step:", name)
	step(t)
}

// Within starts to time something that is promised within limit. The function that it returns fails the test if more
// time has passed. Only a test in a bubble may call it, because the real clock also counts the stalls of the machine.
func Within(t *testing.T, limit time.Duration) (done func(what string)) {
	t.Helper()
	if Network() == nil {
		t.Fatal("bubble.Within is called outside a bubble")
	}
	began := time.Now()
	return func(what string) {
		t.Helper()
		if took := time.Since(began); took > limit {
			t.Errorf("%s took %v, want at most %v", what, took, limit)
		}
	}
}

// replaceNetwork makes package netstack, the default HTTP client and the default resolver use a network in memory. The
// resolver then reaches no DNS server.
func replaceNetwork(network *memnet.Network) (restore func()) {
	transport, resolver := http.DefaultTransport, net.DefaultResolver
	restoreStack := netstack.Replace(network)
	current.Store(network)
	http.DefaultTransport = &http.Transport{DialContext: netstack.Dial, ForceAttemptHTTP2: true, MaxIdleConns: 100} // as in Go's own
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: netstack.Dial}
	return func() {
		http.DefaultTransport, net.DefaultResolver = transport, resolver
		current.Store(nil)
		restoreStack()
	}
}

// initGlobals makes the standard library create its global channels and goroutines outside any bubble. It is fatal to use
// a channel that another bubble has created, and the goroutine of os/signal would stop the clock.
var initGlobals = sync.OnceFunc(func() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)
	signal.Stop(signals)
	noServer := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	_, _ = (&net.Resolver{PreferGo: true, Dial: noServer}).LookupHost(context.Background(), "weir.invalid")
})

// emptyPools empties every sync.Pool, which takes two collections. Pools hold channels and timers of earlier tests.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}
