package integration

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/sales"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// partitionOfClient returns the partition of a client under [sales.Policy].
func partitionOfClient(t *testing.T, n *nodetest.Node, client string) int {
	t.Helper()
	r := apitest.Request("sales", "client", client)
	key, err := n.Admin.InspectKey(t.Context(), &weirv1.InspectKeyRequest{Domain: r.GetDomain(), Attributes: r.GetAttributes()})
	if err != nil {
		t.Fatal(err)
	}
	return int(key.GetBuckets()[0].GetPartition())
}

// clientsElsewhere returns clients of which a node is neither the owner nor the replica.
func clientsElsewhere(t *testing.T, n *nodetest.Node, count int) (clients []string) {
	t.Helper()
	table, err := n.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
	if err != nil {
		t.Fatal(err)
	}
	members := table.GetMembers()
	for i := 0; len(clients) < count; i++ {
		row := table.GetRows()[partitionOfClient(t, n, fmt.Sprint(i))]
		if members[row.GetOwner()].GetNodeId() != n.ID() && members[row.GetReplica()].GetNodeId() != n.ID() {
			clients = append(clients, fmt.Sprint(i))
		}
	}
	return clients
}

func TestTheSeedChoosesThePartitionsOfKeys(t *testing.T) {
	partitionsWith := func(seed string) (partitions [8]int) {
		t.Setenv("RAPID_SEED", seed)
		bubble.Run(t, func(t *testing.T) {
			c := nodetest.Start(t, 1)
			c.Apply(c.Nodes[0], sales.Policy)
			for i := range partitions {
				partitions[i] = partitionOfClient(t, c.Nodes[0], fmt.Sprint(i))
			}
		})
		return partitions
	}
	first := partitionsWith("1")
	if again := partitionsWith("1"); again != first {
		t.Errorf("the same seed gave the partitions %v and %v", first, again)
	}
	if other := partitionsWith("2"); other == first {
		t.Errorf("two seeds gave the partitions %v", first)
	}
	if one, other := partitionsWith("0"), partitionsWith("0"); one == other {
		t.Errorf("the seed 0 gave the partitions %v twice", one)
	}
}
