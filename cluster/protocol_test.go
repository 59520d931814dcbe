package cluster

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/ring"
)

// A version of the protocol counts once every member is known to speak it.
func TestProtocolOfAllMembers(t *testing.T) { bubble.Run(t, testProtocolOfAllMembers) }

func testProtocolOfAllMembers(t *testing.T) {
	c := clock.NewSystem()
	speaking := func(id string, newest uint32) *member {
		return startMemberAs(t, &peer.Identity{
			Process: event.Process{ID: id, Boot: 1}, ClusterID: func() string { return "c1" },
			Protocols: peer.Protocols{Oldest: 3, Newest: newest},
		}, c, 8<<20)
	}
	n1, n2, n3, gone := speaking("n1", 5), speaking("n2", 5), speaking("n3", 4), speaking("n4", 5)
	gone.kill()
	if got := n1.Protocol(); got != 3 {
		t.Errorf("protocol %d without a table, want 3", got)
	}
	for epoch, step := range []struct {
		name    string
		members []*member
		want    float64
	}{
		{"two new members", []*member{n1, n2}, 5},
		{"an older one joins", []*member{n1, n2, n3}, 4},
		{"a member has never answered", []*member{n1, n2, n3, gone}, 3},
		{"both are removed", []*member{n1, n2}, 5},
	} {
		n1.TableApplied(tableOf(ring.Epoch(epoch+1), step.members, func(int) int { return 0 }))
		eventually(t, step.name, func() error {
			if got := n1.metric(t, "weir_peer_protocol", ""); got != step.want {
				return fmt.Errorf("protocol %v, want %v", got, step.want)
			}
			return nil
		})
	}
}
