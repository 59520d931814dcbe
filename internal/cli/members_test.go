package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func (*fakeNode) DrainMember(context.Context, *weirv1.DrainMemberRequest) (*weirv1.DrainMemberResponse, error) {
	return &weirv1.DrainMemberResponse{Epoch: 5}, nil
}

func (*fakeNode) RemoveMember(context.Context, *weirv1.RemoveMemberRequest) (*weirv1.RemoveMemberResponse, error) {
	return &weirv1.RemoveMemberResponse{Epoch: 6}, nil
}

func (f *fakeNode) GetTable(context.Context, *weirv1.GetTableRequest) (*weirv1.GetTableResponse, error) {
	return &weirv1.GetTableResponse{Members: f.member}, nil
}

func TestDrainSaysWhatIsLeft(t *testing.T) { bubble.Run(t, testDrainSaysWhatIsLeft) }

func testDrainSaysWhatIsLeft(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", Owned: 3, Replicated: 4}, {NodeId: "n2"}}
	weir(t, "cluster", "drain", "n1", "--max-wait", "1ms", "--addr", f.addr).want(t, exitError, "7 partitions are still on n1")
	weir(t, "cluster", "drain", "n2", "--addr", f.addr).want(t, 0, "n2 is drained")
}

func TestMembersShowVersion(t *testing.T) { bubble.Run(t, testMembersShowVersion) }

func testMembersShowVersion(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", Version: "v1.2.3"}}
	weir(t, "cluster", "members", "--addr", f.addr).want(t, 0, "VERSION", "v1.2.3")
}

func TestMembersWithoutAddressesForClients(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		f := startFake(t)
		f.member = []*weirv1.Member{{NodeId: "n1", PeerAddr: "10.0.0.1:7071", Quarantined: []string{"shop@3"}}}
		weir(t, "cluster", "members", "--addr", f.addr).want(t, 0, "-     -  10.0.0.1:7071", "shop@3: its log says why")
	})
}

func TestMembersShowSkew(t *testing.T) { bubble.Run(t, testMembersShowSkew) }

func testMembersShowSkew(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", ClockSkewSeconds: new(-2.5)}}
	weir(t, "cluster", "members", "--addr", f.addr).want(t, 0, "SKEW", "-2.5s")
}

func TestOutputOfDrainAndRemove(t *testing.T) { bubble.Run(t, testOutputOfDrainAndRemove) }

func testOutputOfDrainAndRemove(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", Owned: 3, Replicated: 4}, {NodeId: "n2"}}
	for _, tt := range []struct{ command, text, fields string }{
		{"drain n2", "n2 is drained", "map[epoch:5 node_id:n2 partitions_left:0 undo:false]"},
		{"drain n1 --no-wait", "n1 is being drained", "map[epoch:5 node_id:n1 partitions_left:7 undo:false]"},
		{"drain n1 --undo", "n1 gets partitions again", "map[epoch:5 node_id:n1 partitions_left:7 undo:true]"},
		{"remove n2", "n2 is removed", "map[epoch:6 node_id:n2]"},
	} {
		args := splitArgs("cluster " + tt.command + " --addr " + f.addr)
		weir(t, args...).want(t, 0, tt.text)
		if got := fmt.Sprint(decode[map[string]any](t, weir(t, append(args, "-o", "json")...).want(t, 0))); got != tt.fields {
			t.Errorf("%s: %s, want %s", tt.command, got, tt.fields)
		}
	}
}

func TestTableShowsFillingAndLag(t *testing.T) { bubble.Run(t, testTableShowsFillingAndLag) }

func testTableShowsFillingAndLag(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{
		{NodeId: "n1", Filling: new(uint32(12)), ReplicaLagSeconds: new(2.5)},
		{NodeId: "n2", Filling: new(uint32(0)), ReplicaLagSeconds: new(0.0)},
		{NodeId: "n3"},
	}
	r := weir(t, "cluster", "table", "--addr", f.addr)
	r.out = strings.Join(strings.Fields(r.out), " ")
	r.want(t, 0, "FILLING LAG n1", "12 2.5s n2", "0 < 0.5s n3", "? ?")
}
