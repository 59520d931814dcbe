// Package virtual is the harness of the fault tests that run whole nodes inside the test's process.
//
// A [Cluster] starts, stops, kills and cuts off its machines, and runs commands of weir against them. Its test decides
// which machines are members, and what their clients must observe. Methods end the test instead of returning errors,
// and all nodes are killed when the test ends.
//
// Inside a bubble of package bubble, the time is virtual and each machine is a host of the network in memory. Outside
// one, machines listen on free loopback ports, use the real clock, and cannot be cut off.
//
// Only the test's goroutine may start, stop and change machines. Any goroutine may send checks to them.
package virtual

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

// A Cluster runs the machines of one test. By their settings, they may form several clusters of weir.
type Cluster struct {
	// Log is the logger of new machines. It writes to a file that is kept if the test fails.
	Log *slog.Logger
	// Interval is the time between two checks of [Cluster.Within]. Default 500 ms.
	Interval time.Duration
	// Retry makes [Cluster.Run] and [Cluster.Settle] repeat a command that fails, for up to a minute.
	Retry bool

	t *testing.T
}

// New returns a cluster without machines. The network in memory draws its losses and delays from seed.
func New(t *testing.T, seed uint64) *Cluster {
	if network := bubble.Network(); network != nil {
		network.Seed(seed)
	}
	c := &Cluster{Interval: time.Second / 2, t: t}
	c.Log = slog.New(slog.NewTextHandler(c.createLog(), nil))
	return c
}

// createLog creates the file for the logs of all nodes, which are too long for the test's output. It is removed only
// if the test passes. Its path is logged at once, because a panic or a timeout runs no cleanup.
func (c *Cluster) createLog() *os.File {
	log, err := os.CreateTemp("", "weir-nodes-*.log")
	c.Must(err)
	c.t.Logf("if this run fails, the nodes' logs stay in %s", log.Name())
	c.t.Cleanup(func() {
		c.Must(log.Close())
		if !c.t.Failed() {
			c.Must(os.Remove(log.Name()))
		}
	})
	return log
}

// Must ends the test if err is not nil.
func (c *Cluster) Must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// File returns the path of a new temporary file with a text.
func (c *Cluster) File(text string) string {
	path := filepath.Join(c.t.TempDir(), "file.yaml")
	c.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// Seeds returns the seeds that a flag names, as 7 or 1-20. It returns nil if the text does not begin with a number.
func Seeds(text string) (seeds []uint64) {
	var first, last uint64
	if n, _ := fmt.Sscanf(text, "%d-%d", &first, &last); n == 0 {
		return nil
	}
	for seed := first; seed <= max(first, last); seed++ {
		seeds = append(seeds, seed)
	}
	return seeds
}
