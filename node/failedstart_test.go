package node_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// Whichever step of the start fails, the same ports and the same data directory work for the next start.
func TestFailedStartReleasesEverything(t *testing.T) {
	bubble.Run(t, testFailedStartReleasesEverything)
}

func testFailedStartReleasesEverything(t *testing.T) {
	taken, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	missing := filepath.Join(t.TempDir(), "no", "file")
	good := nodetest.Config(t, "n1")
	good.GRPCAddr, good.HTTPAddr, good.PeerAddr = freeaddr.Free(t), freeaddr.Free(t), freeaddr.Free(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for want, change := range map[string]func(*node.Config){
		"--feeds":        func(c *node.Config) { c.Feeds = missing },
		"--gossip-keys":  func(c *node.Config) { c.GossipKeys = missing },
		"--data-key":     func(c *node.Config) { c.DataKey = missing },
		"--resp-addr":    func(c *node.Config) { c.RESPAddr = taken.Addr().String() },
		"--decision-log": func(c *node.Config) { c.DecisionLog = missing },
		"--gossip-addr":  func(c *node.Config) { c.GossipAddr = taken.Addr().String() },
		"--snapshot-password-file": func(c *node.Config) { // after the log is loaded, and before it starts
			c.Snapshot, c.SnapshotPasswordFile = "redis://"+taken.Addr().String(), missing
		},
		"canceled": nil,
	} {
		ctx, cfg := cancelled, good
		if change != nil {
			ctx = t.Context()
			change(&cfg)
		}
		if _, err := node.Start(ctx, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("Start = %v, want an error with %q", err, want)
		}
		n, err := node.Start(t.Context(), good)
		if err != nil {
			t.Fatalf("Start after the error with %q: %v", want, err)
		}
		n.Kill()
	}
}
