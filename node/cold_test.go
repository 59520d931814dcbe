package node_test

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Counts that are lost are supposed as each policy says, until their domain is declared warm.
func TestColdUntilWarm(t *testing.T) { bubble.Run(t, testColdUntilWarm) }

func testColdUntilWarm(t *testing.T) {
	policy := func(name, count, more string) string {
		return fmt.Sprintf("  - {name: %[1]s, match: {p: %[1]s}, key: [k], limits: [{algorithm: fixed_window, rate: %s/366d}]%s}\n", name, count, more)
	}
	const strict = ", partition_mode: strict"
	shop := "domain: shop\npolicies:\n" + policy("fresh", "10", "") + policy("half", "10", ", cold_start: half") + policy("strict", "10", strict)
	c := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.NoLocalCopy = true })
	n := c.Nodes[0]
	want := func(domain, policy string, left uint64, reason string) {
		t.Helper()
		if r := check(t, n, domain, "p", policy, "k", "a"); r.GetRemaining() != left || weirv1.Word(r.GetDegradedReason()) != reason {
			t.Errorf("%s/%s: %v, want %d left, degraded %q", domain, policy, r, left, reason)
		}
	}
	warm := func(in *weirv1.WarmRequest) {
		t.Helper()
		if _, err := n.Admin.Warm(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	lose := func() {
		t.Helper()
		c.Kill(n)
		n = c.Restart(n)
		wantCold(t, n, 1024)
		poll.Eventually(t, "the owner to decide", poll.True(func() bool {
			return check(t, n, "web", "p", "a", "k", "b").GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD
		}))
	}
	c.Apply(n, shop+policy("reset", "10", strict))
	c.Apply(n, "domain: web\npolicies:\n"+policy("a", "10", ", cold_start: empty"))
	lose()
	want("shop", "fresh", 9, "cold")
	want("shop", "half", 4, "cold")
	want("shop", "strict", 0, "cold")

	shop += policy("reset", "20", strict)
	if _, err := n.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{
		Documents: []*weirv1.Document{{Text: shop + policy("new", "10", strict)}}, Usage: "reset",
	}); err != nil {
		t.Fatal(err)
	}
	c.Apply(n, shop+policy("new", "30", strict))
	want("shop", "reset", 19, "")
	want("shop", "new", 29, "")
	want("shop", "half", 3, "cold")

	warm(&weirv1.WarmRequest{Domain: "shop", Actor: "ann", ChangeReason: "the disk is gone"})
	want("shop", "fresh", 8, "")
	want("shop", "half", 7, "")
	want("shop", "strict", 9, "")
	want("web", "a", 0, "cold")
	history, err := n.Admin.GetHistory(t.Context(), &weirv1.GetHistoryRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if r := history.GetChanges()[0]; weirv1.Word(r.GetKind()) != "warm" || r.GetActor() != "ann" || r.GetChangeReason() != "the disk is gone" {
		t.Errorf("the history has %v", r)
	}
	members, err := n.Admin.ListMembers(t.Context(), &weirv1.ListMembersRequest{})
	if err != nil || members.GetMembers()[0].GetCold() != 1024 {
		t.Errorf("members: %v, %v; want 1024 cold partitions", members, err)
	}
	warm(&weirv1.WarmRequest{All: true})
	want("web", "a", 9, "")
	wantCold(t, n, 0)
}
