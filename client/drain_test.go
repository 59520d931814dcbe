package client_test

import (
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The owner counts a batch and answers too late, so other nodes decide it. The cancels reach the owner while it hands its
// partitions over. The two limits of a request lie in different partitions.
func TestSlowOwnerThatIsDrainedBillsEachRequestOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		c.Apply(c.Nodes[0], slowPolicies+`
  - {name: team, match: {team: "*"}, key: [team], limits: [{algorithm: fixed_window, rate: 1000/366d}]}`)
		asked, owner := c.Nodes[0], c.Nodes[1]
		weir := dialWith(t, []string{asked.Addresses().GRPC}, client.WithTimeout(5*time.Second))
		const requests, customers = 500, 90
		sendBatch := func() {
			var batch []client.Request
			for i := range requests {
				customer, team := client.Attr("client", strconv.Itoa(i%customers)), client.Attr("team", strconv.Itoa(i))
				batch = append(batch, client.Request{Domain: "slow", Attributes: []client.Attribute{customer, team}})
			}
			verdicts, err := weir.CheckBatch(t.Context(), batch)
			if err != nil || slices.ContainsFunc(verdicts, func(v client.Verdict) bool { return !v.Allowed }) {
				t.Fatalf("not all requests were allowed: %v", err)
			}
		}
		sendBatch() // it opens the streams between the nodes

		if _, err := asked.Admin.DrainMember(t.Context(), &weirv1.DrainMemberRequest{NodeId: owner.ID()}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond) // the hand-overs begin
		peerPort := netip.MustParseAddrPort(owner.Addresses().Peer).Port()
		endFault := bubble.Network().Add(memnet.Fault{Port: peerPort, Direction: memnet.Responses, Delay: 400 * time.Millisecond})
		sendBatch()
		time.Sleep(2 * time.Second)
		endFault()
		time.Sleep(5 * time.Second) // the owners get what was admitted without them

		if used, marks := c.ledger(0); used != 2*requests || marks == 0 {
			t.Errorf("the rows have %d hits and %d marks, want %d hits and marks for those of the slow owner", used, marks, 2*requests)
		}
	})
}
