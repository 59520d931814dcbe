package bootstrap

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/cluster/nodeinfo"
)

// Nodes compare these hashes when they found a cluster. The expected value is that of v0.9.0.
func TestHashOfAProposalNeverChanges(t *testing.T) {
	list := make([]nodeinfo.Info, 3)
	for i := range list {
		n := &list[i]
		n.ID, n.Boot, n.PeerAddr, n.Durable = fmt.Sprint("node-", i), 7, fmt.Sprintf("10.0.0.%d:7071", i), true
	}
	const want = "7f7be027bbc66158"
	if got := fmt.Sprintf("%x", newProposal(list, 3, 4).hash); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
