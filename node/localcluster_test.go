package node_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/local"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The tests of package local stand here, because a test binary of their own would link the whole node again.

// A cluster in a temporary folder answers as one, and Close leaves neither goroutines nor
// files.
func TestLocalClusterCloseLeavesNothing(t *testing.T) {
	bubble.Run(t, testLocalClusterCloseLeavesNothing)
}

func testLocalClusterCloseLeavesNothing(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	c, err := local.Start(t.Context(), local.Config{Nodes: 2})
	if err != nil {
		t.Fatal(err)
	}
	version, err := c.Apply(t.Context(), c.Nodes[0], "domain: shop\npolicies:\n  - {name: a, key: [], limits: [{algorithm: fixed_window, rate: 2/day}]}\n")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		r, err := c.Nodes[i%2].Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop"})
		if err != nil || r.GetAllowed() != (i < 2) || r.GetPolicyVersion() != version {
			t.Errorf("check %d: %v, %v; want allowed %v by policy version %d", i+1, r, err, i < 2, version)
		}
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	left, err := os.ReadDir(os.Getenv("TMPDIR"))
	if err != nil || len(left) > 0 {
		t.Errorf("%v are left, %v", left, err)
	}
}

// The waits of a cluster need no credential, and leave the first admin to its user.
func TestLocalClusterStartWithAuthOn(t *testing.T) { bubble.Run(t, testLocalClusterStartWithAuthOn) }

func testLocalClusterStartWithAuthOn(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := local.Start(ctx, local.Config{Dir: t.TempDir(), Change: func(cfg *node.Config) { cfg.Auth = "on" }})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }() // it has no folder to remove
	const document = "domain: shop\npolicies: [{name: a, key: [], limits: [{algorithm: fixed_window, rate: 2/day}]}]"
	if _, err := c.Apply(ctx, c.Nodes[0], document); status.Code(err) != codes.Unauthenticated {
		t.Errorf("Apply without a key: %v, want UNAUTHENTICATED", err)
	}
	admin, err := weirv1.NewAuthClient(c.Nodes[0].Conn).Bootstrap(ctx, &weirv1.BootstrapRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Apply(metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+admin.GetKey()), c.Nodes[0], document); err != nil {
		t.Error(err)
	}
}

func TestLocalClusterFailedStartLeavesNothing(t *testing.T) {
	bubble.Run(t, testLocalClusterFailedStartLeavesNothing)
}

func testLocalClusterFailedStartLeavesNothing(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	started := 0
	_, err := local.Start(t.Context(), local.Config{Nodes: 3, Change: func(cfg *node.Config) {
		if started++; started == 3 {
			cfg.Voters = 2
		}
	}})
	if err == nil || !strings.Contains(err.Error(), "n3") || !strings.Contains(err.Error(), "--voters") {
		t.Errorf("error %v, want one that names n3 and --voters", err)
	}
	left, err := os.ReadDir(os.Getenv("TMPDIR"))
	if err != nil || len(left) > 0 {
		t.Errorf("%v are left, %v", left, err)
	}
}
