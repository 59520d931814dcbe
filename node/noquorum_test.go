package node_test

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The audit record of a request and its change both wait for a leader. Together they take no longer than is promised.
func TestMembersRequestsWithoutAQuorumFailInTime(t *testing.T) {
	requests := map[string]func(*testing.T, *nodetest.Node, string) error{
		"drain":  func(t *testing.T, via *nodetest.Node, id string) error { return drain(t, via, id, false) },
		"remove": remove,
	}
	for name, request := range requests {
		for role, leads := range map[string]bool{"leader": true, "follower": false} {
			bubble.Subtest(t, name+" at a "+role, func(t *testing.T) {
				c := nodetest.Start(t, 3)
				members, err := c.Nodes[0].Admin.ListMembers(t.Context(), &weirv1.ListMembersRequest{})
				if err != nil {
					t.Fatal(err)
				}
				hasRole := func(n *nodetest.Node) bool { return (n.ID() == members.GetLeader()) == leads }
				survivor := c.Nodes[slices.IndexFunc(c.Nodes, hasRole)]
				var dead string
				for _, n := range c.Nodes {
					if n != survivor {
						c.Kill(n)
						dead = n.ID()
					}
				}
				done := bubble.Within(t, 2*time.Second)
				err = request(t, survivor, dead)
				done("the refusal")
				refuses(t, name, err, codes.Unavailable, dead)
			})
		}
	}
}
