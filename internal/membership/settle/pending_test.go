package settle

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func TestPendingNamesARestingMember(t *testing.T) {
	all := []ring.Member{{ID: "a", State: ring.Up}, {ID: "b", State: ring.Up}, {ID: "c", State: ring.Up}}
	for _, receiving := range []bool{false, true} {
		table := ring.Place(all[:2])
		table.Members = all
		if receiving {
			table.Rows[7].Target = 2
		}
		members, rows := state.TableToProto(table)
		for _, m := range members {
			m.Filling = new(uint32(0))
		}
		list := &weirv1.ListMembersResponse{Members: members, Leader: "a"}
		got := strings.Join(Pending(list, &weirv1.GetTableResponse{Members: members, Rows: rows}, 3), "; ")
		if named := strings.Contains(got, "to move; c gets no partitions yet"); named == receiving {
			t.Errorf("c receives a partition: %t; pending %q", receiving, got)
		}
	}
}

func TestPending(t *testing.T) {
	type answers struct {
		*weirv1.ListMembersResponse
		rows []*weirv1.Row
	}
	for _, tt := range []struct {
		states []ring.MemberState // of a, b and c, with all partitions where they belong
		change func(answers)
		least  int
		want   string
	}{
		{states: []ring.MemberState{ring.Up}},
		{states: []ring.MemberState{ring.Up, ring.Silent, ring.Leaving}},
		{},
		{least: 4, want: "3 of 4 members are up"},
		{change: func(a answers) { a.Leader, a.QuorumWarning = "", "why" }, want: "no leader: why"},
		{change: func(a answers) { a.Members[1].Filling = nil }, want: "b is unreachable"},
		{change: func(a answers) { a.Members[1].Absence = body.Joining }, want: "b is joining"},
		{change: func(a answers) { a.Others = []*weirv1.Member{{NodeId: "d", Absence: body.Joining}} }, want: "d is joining"},
		{change: func(a answers) { a.Others = []*weirv1.Member{{NodeId: "d", Absence: body.Unreachable}} }},
		{change: func(a answers) { a.Members[2].Filling = new(uint32(2)) }, want: "c is getting 2 partitions"},
		{change: func(a answers) { a.Members[2].ReplicaLagSeconds = new(2.0) }, want: "the replicas of c are 2s behind"},
		{change: func(a answers) { a.rows[7].Replica = -1 }, want: "1 partition without a replica"},
		{change: func(a answers) { r := a.rows[7]; r.Owner, r.Replica = r.Replica, r.Owner }, want: "1 partition to move"},
	} {
		if tt.states == nil {
			tt.states = []ring.MemberState{ring.Up, ring.Up, ring.Up}
		}
		var list []ring.Member
		for i, s := range tt.states {
			list = append(list, ring.Member{ID: "abc"[i : i+1], State: s})
		}
		members, rows := state.TableToProto(ring.Place(list))
		for _, m := range members {
			if m.GetState() != weirv1.Member_STATE_SILENT {
				m.Filling = new(uint32(0))
			}
		}
		a := answers{&weirv1.ListMembersResponse{Members: members, Leader: "a"}, rows}
		if tt.change != nil {
			tt.change(a)
		}
		got := Pending(a.ListMembersResponse, &weirv1.GetTableResponse{Members: members, Rows: rows}, tt.least)
		if got := strings.Join(got, "; "); got != tt.want {
			t.Errorf("states %v: pending %q, want %q", tt.states, got, tt.want)
		}
	}
}
