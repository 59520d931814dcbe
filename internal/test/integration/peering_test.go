package integration

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A testRegion is a cluster whose nodes listen for other regions.
type testRegion struct {
	*nodetest.Cluster
	name      string
	addresses []string // what it tells other regions; a test may put those of proxies here before it joins
}

// startRegion starts a cluster whose nodes keep their region_addr through restarts.
func startRegion(t *testing.T, name string, nodes int, changes ...func(*node.Config)) *testRegion {
	t.Helper()
	changes = append([]func(*node.Config){func(c *node.Config) { c.RegionAddr = freeaddr.Free(t) }}, changes...)
	r := &testRegion{Cluster: nodetest.Start(t, nodes, changes...), name: name}
	for _, n := range r.Nodes {
		if address := n.Addresses().Region; address != "" {
			r.addresses = append(r.addresses, address)
		}
	}
	return r
}

func (r *testRegion) peering() weirv1.PeeringClient {
	return weirv1.NewPeeringClient(r.Running()[0].Conn)
}

// joinRegions makes two regions peers. The joiner's counts of global policies start anew at its first join.
func joinRegions(t *testing.T, inviter, joiner *testRegion) {
	t.Helper()
	if err := tryJoinRegions(t, inviter, joiner, true); err != nil {
		t.Fatalf("%s joins %s: %v", joiner.name, inviter.name, err)
	}
}

func tryJoinRegions(t *testing.T, inviter, joiner *testRegion, discard bool) error {
	t.Helper()
	invited, err := inviter.peering().InviteRegion(t.Context(), &weirv1.InviteRegionRequest{Name: inviter.name, Addresses: inviter.addresses})
	if err != nil {
		return err
	}
	_, err = joiner.peering().JoinRegion(t.Context(), &weirv1.JoinRegionRequest{
		Name: joiner.name, Addresses: joiner.addresses, Token: invited.GetToken(), DiscardCounts: discard,
	})
	return err
}

func TestAJoinDiscardsOnlyGlobalCountsAndOnlyIfAsked(t *testing.T) {
	bubble.Run(t, testAJoinDiscardsOnlyGlobalCountsAndOnlyIfAsked)
}

func testAJoinDiscardsOnlyGlobalCountsAndOnlyIfAsked(t *testing.T) {
	eu, us := startRegion(t, "eu", 1, func(c *node.Config) { c.RegionAddr = "127.0.0.1:0" }), startRegion(t, "us", 2)
	us.Apply(us.Nodes[0], `domain: shop
policies:
  - {name: everywhere, global: true, key: [user], limits: [{algorithm: token_bucket, rate: 10/30d}]}
  - {name: here, key: [team], limits: [{algorithm: token_bucket, rate: 10/30d}]}
`)
	wantAllowed := func(attribute string, want int) {
		t.Helper()
		request := func(int) *weirv1.CheckRequest { return apitest.Request("shop", attribute, "a") }
		if got := allowedOf(t, us.Nodes[0].Limiter, 12, request); got != want {
			t.Fatalf("by %s, %d checks are allowed, want %d", attribute, got, want)
		}
	}
	wantAllowed("user", 10)
	wantAllowed("team", 10)
	if err := tryJoinRegions(t, eu, us, false); err == nil || !strings.Contains(err.Error(), "--discard-counts") {
		t.Fatalf("got %v, want advice", err)
	}
	wantAllowed("user", 0)
	joinRegions(t, eu, us)
	// Verdicts are degraded from when a node notices the new region until it has that region's counts.
	us.shows(t, "/v1/regions", "", `"in_sync":true`)
	poll.Eventually(t, "the key's owner has heard of the join", poll.True(func() bool {
		peek := apitest.Request("shop", "user", "a")
		peek.Peek = true
		v, _ := us.Nodes[0].Limiter.Check(t.Context(), peek)
		return v.GetAllowed() && !v.GetDegraded()
	}))
	wantAllowed("user", 10)
	wantAllowed("team", 0)
	if err := tryJoinRegions(t, eu, us, false); err != nil {
		t.Fatalf("a second join: %v", err)
	}
	wantAllowed("user", 0)
}
