package state

import (
	"errors"
	"fmt"
	"math"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// TableToProto returns members and rows of a table as the protocol writes them. The
// members' counts of rows are filled in, their place in raft is not.
func TableToProto(t *ring.Table) (members []*weirv1.Member, rows []*weirv1.Row) {
	for _, m := range t.Members {
		members = append(members, &weirv1.Member{
			NodeId: m.ID, Boot: uint64(m.Boot), Zone: m.Zone, PeerAddr: m.PeerAddr, GrpcAddr: m.GRPCAddr, HttpAddr: m.HTTPAddr,
			State: weirv1.Member_State(m.State),
		})
	}
	if len(members) == 0 {
		return nil, nil
	}
	rows = make([]*weirv1.Row, len(t.Rows))
	for p, r := range t.Rows {
		rows[p] = &weirv1.Row{
			Owner: int32(r.Owner), Replica: int32(r.Replica), Target: int32(r.Target),
			State: weirv1.Row_State(r.State), Since: uint64(r.Since), ReplicaSince: uint64(r.ReplicaSince), TargetSince: uint64(r.TargetSince), Epoch: uint64(r.Epoch),
		}
		if r.Owner != ring.None {
			members[r.Owner].Owned++
		}
		if r.Replica != ring.None {
			members[r.Replica].Replicated++
		}
	}
	return members, rows
}

// TableFromProto makes a table of what TableToProto returned. It refuses one that no
// node could route by: members out of order, missing rows, or rows that name an unknown member.
func TableFromProto(epoch ring.Epoch, members []*weirv1.Member, rows []*weirv1.Row) (*ring.Table, error) {
	if len(members) == 0 && len(rows) == 0 {
		return ring.Empty(epoch), nil
	}
	if len(rows) != ring.Partitions {
		return nil, fmt.Errorf("a table has %d rows, not %d", ring.Partitions, len(rows))
	}
	if len(members) > ring.Partitions {
		return nil, fmt.Errorf("a table has at most %d members, not %d", ring.Partitions, len(members))
	}
	t := &ring.Table{Epoch: epoch, Members: membersFromProto(members)}
	if err := ring.CheckMembers(t.Members); err != nil {
		return nil, err
	}
	for p, r := range rows {
		if r.GetState() < weirv1.Row_STATE_STEADY || r.GetState() > weirv1.Row_STATE_FILLING {
			return nil, fmt.Errorf("row %d has the unknown state %d", p, r.GetState())
		}
		for _, place := range []int32{r.GetOwner(), r.GetReplica(), r.GetTarget()} {
			if place < int32(ring.None) || int(place) >= len(members) {
				return nil, fmt.Errorf("row %d names member %d of %d", p, place, len(members))
			}
		}
		t.Rows[p] = ring.Row{
			Owner: int16(r.GetOwner()), Replica: int16(r.GetReplica()), Target: int16(r.GetTarget()),
			State: ring.RowState(r.GetState()), Since: ring.Epoch(r.GetSince()), ReplicaSince: ring.Epoch(r.GetReplicaSince()), TargetSince: ring.Epoch(r.GetTargetSince()), Epoch: ring.Epoch(r.GetEpoch()),
		}
	}
	return t, nil
}

// membersFromProto reads members as they come.
func membersFromProto(in []*weirv1.Member) []ring.Member {
	members := make([]ring.Member, len(in))
	for i, m := range in {
		members[i] = ring.Member{
			ID: m.GetNodeId(), Boot: ring.Boot(m.GetBoot()), Zone: m.GetZone(), PeerAddr: m.GetPeerAddr(), GRPCAddr: m.GetGrpcAddr(), HTTPAddr: m.GetHttpAddr(),
			State: ring.MemberState(max(0, min(m.GetState(), 255))),
		}
	}
	return members
}

// TableEntry returns the log entry that changes members and rows of the table.
func TableEntry(c *ring.Change) ([]byte, error) {
	out := &weirv1.ChangeTable{Term: c.Term, MembersEpoch: uint64(c.MembersEpoch), Replace: c.Members != nil, Rows: make([]*weirv1.RowChange, len(c.Rows))}
	out.Members, _ = TableToProto(&ring.Table{Members: c.Members})
	for i, r := range c.Rows {
		out.Rows[i] = &weirv1.RowChange{Partition: uint32(r.Partition), From: uint64(r.From), Owner: int32(r.Owner), Replica: int32(r.Replica), Target: int32(r.Target)}
	}
	return encode(&weirv1.Command{Kind: &weirv1.Command_Table{Table: out}})
}

// changeTable changes members and rows, those that are still as the change found them.
func (st *State) changeTable(at Position, c *weirv1.ChangeTable) Result {
	if c.GetTerm() != 0 && c.GetTerm() != at.Term {
		return st.Refuse(ErrStale, "the change was planned in term %d and appended in term %d", c.GetTerm(), at.Term)
	}
	change := &ring.Change{MembersEpoch: ring.Epoch(c.GetMembersEpoch()), Rows: make([]ring.RowChange, len(c.GetRows()))}
	if c.GetReplace() {
		change.Members = membersFromProto(c.GetMembers())
	}
	place := func(n int32) int16 { return int16(max(math.MinInt16, min(n, math.MaxInt16))) }
	for i, r := range c.GetRows() {
		change.Rows[i] = ring.RowChange{
			Partition: int(min(r.GetPartition(), ring.Partitions)), From: ring.Epoch(r.GetFrom()),
			Owner: place(r.GetOwner()), Replica: place(r.GetReplica()), Target: place(r.GetTarget()),
		}
	}
	t, _, err := st.Table.Apply(ring.Epoch(at.Index), change)
	switch {
	case errors.Is(err, ring.ErrStaleMembers):
		return st.Refuse(ErrStale, "%v", err)
	case err != nil:
		return st.Refuse(ErrInvalid, "%v", err)
	}
	st.Table = t
	return st.result()
}
