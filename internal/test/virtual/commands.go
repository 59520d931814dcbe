package virtual

import (
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/cli"
	"github.com/weir-io/weir/internal/test/poll"
)

// Command runs a command in this process, because no other process reaches the network in memory. The error has its output.
func (c *Cluster) Command(args ...string) (stdout, stderr string, _ error) {
	var out, diagnostics strings.Builder
	code := cli.Run(c.t.Context(), nil, args, strings.NewReader(""), &out, &diagnostics)
	if code != 0 {
		return "", "", fmt.Errorf("weir %s: exit code %d: %s%s", strings.Join(args, " "), code, &diagnostics, &out)
	}
	return out.String(), diagnostics.String(), nil
}

// Try runs a command once against a machine, and returns its diagnostics followed by its output.
func (c *Cluster) Try(at *Machine, args ...string) (string, error) {
	stdout, stderr, err := c.Command(append(args, "--addr", at.GRPCAddr)...)
	return stderr + stdout, err
}

// Run is [Cluster.Try] for a command that must succeed.
func (c *Cluster) Run(at *Machine, args ...string) (out string) {
	c.t.Helper()
	try := func() (err error) {
		out, err = c.Try(at, args...)
		return err
	}
	if c.Retry {
		poll.Eventually(c.t, "a command to succeed", try)
	} else {
		c.Must(try())
	}
	return out
}

// Settle waits until a machine's cluster has so many members, and all partitions are in place.
func (c *Cluster) Settle(at *Machine, members int, limit time.Duration) {
	c.t.Helper()
	c.Run(at, "cluster", "wait", "--members", fmt.Sprint(members), "--timeout", limit.String())
}
