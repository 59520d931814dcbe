package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/test/chaos/rig"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Role names nodes by what they are before the first step.
type Role string

// The roles. A node may have several.
const (
	Owner    Role = "owner"             // of a hot key
	Holders  Role = "owner and replica" // of a hot key; the others have a quorum
	Leader   Role = "leader"
	Leading  Role = "present leader" // when the step is done
	Voters   Role = "voters"         // the two that do not lead
	Voter    Role = "voter"          // the first of them
	Voter2   Role = "second voter"
	Other    Role = "non-voter"
	Other2   Role = "second non-voter"
	Minority Role = "minority" // Voter and Other
	Joiners  Role = "new"      // they do not found the cluster
	Each     Role = "all"
	NoRole   Role = ""
)

// cast finds out which node is what.
func (r *run) cast(ctx context.Context) (err error) {
	c := r.cluster
	if r.table, err = c.Nodes[0].Admin.GetTable(ctx, &weirv1.GetTableRequest{}); err != nil {
		return err
	}
	leader, err := r.playing(ctx, Leading)
	if err != nil {
		return err
	}
	var voters, others []*rig.Node
	for _, m := range r.table.GetMembers() {
		if n := c.Node(m.GetNodeId()); m.GetRaftSuffrage() != "voter" {
			others = append(others, n)
		} else if n != leader[0] {
			voters = append(voters, n)
		}
	}
	if len(voters) != 2 {
		return fmt.Errorf("%d nodes vote beside the leader, want 2", len(voters))
	}
	r.roles = map[Role][]*rig.Node{
		Each: c.Running(), Joiners: c.Nodes[len(c.Running()):], Leader: leader, Voters: voters, Voter: voters[:1], Voter2: voters[1:],
	}
	if len(others) == 2 {
		r.roles[Other], r.roles[Other2], r.roles[Minority] = others[:1], others[1:], []*rig.Node{voters[0], others[0]}
	}
	for k := range balancedStream.Keys {
		holders, err := r.holders(ctx, key{balancedStream.Name, load.Key(k)})
		if err != nil {
			return err
		}
		if k == 0 {
			r.roles[Owner] = holders[:1]
		}
		if slices.Contains(others, holders[0]) || slices.Contains(others, holders[1]) {
			r.roles[Holders] = holders
		}
	}
	return nil
}

// playing returns the nodes that have a role.
func (r *run) playing(ctx context.Context, role Role) ([]*rig.Node, error) {
	nodes := r.roles[role]
	if role == Leading {
		m, err := r.cluster.Running()[0].Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
		if err != nil {
			return nil, err
		}
		if n := r.cluster.Node(m.GetLeader()); n != nil {
			nodes = []*rig.Node{n}
		}
	}
	if len(nodes) == 0 && role != NoRole {
		return nil, fmt.Errorf("no node has the role %q", role)
	}
	return nodes, nil
}

// A key is one key of one stream.
type key struct{ stream, name string }

// holders returns the owner and the replica that a key had before the first step.
func (r *run) holders(ctx context.Context, k key) ([]*rig.Node, error) {
	found, err := r.cluster.Running()[0].Admin.InspectKey(ctx, &weirv1.InspectKeyRequest{Domain: domain, Attributes: attributes(k.stream, k.name)})
	if err != nil {
		return nil, err
	}
	if len(found.GetBuckets()) == 0 {
		return nil, fmt.Errorf("no policy applies to %v", k)
	}
	row, members := r.table.GetRows()[found.GetBuckets()[0].GetPartition()], r.table.GetMembers()
	if row.GetReplica() < 0 {
		return nil, fmt.Errorf("%v has no replica", k)
	}
	return []*rig.Node{r.cluster.Node(members[row.GetOwner()].GetNodeId()), r.cluster.Node(members[row.GetReplica()].GetNodeId())}, nil
}

// struck reports whether the first step is done to a node.
func (r *run) struck(n *rig.Node) bool { return slices.Contains(r.roles[r.s.Steps[0].To], n) }

// homes returns the places of the nodes that the clients ask first. Unless the scenario names them, they
// are nodes that the fault spares: a client of a paused node has no answer whatever the others do.
func (r *run) homes() (homes []int) {
	for _, role := range r.s.Clients {
		homes = append(homes, slices.Index(r.cluster.Nodes, r.roles[role][0]))
	}
	for _, struck := range []bool{false, true} {
		for i, n := range r.cluster.Nodes {
			if n.Running() && r.struck(n) == struck && len(homes) < 3 {
				homes = append(homes, i)
			}
		}
	}
	return homes
}

// A fate is what the first step does to a key.
type fate int

const (
	unknown  fate = iota // the key was not looked up
	spared               // nothing is done to its owner
	orphaned             // its owner is struck
	cold                 // its owner and its replica are killed or cut off together, so its count is missing until they return
)

// foresee looks the fate of a key up, and notes it in r.fates.
func (r *run) foresee(ctx context.Context, k key) error {
	if r.fates[k] != unknown {
		return nil
	}
	holders, err := r.holders(ctx, k)
	switch first := r.s.Steps[0].Do; {
	case err != nil:
		return err
	case !r.struck(holders[0]):
		r.fates[k] = spared
	case r.struck(holders[1]) && (first == Kill || first == CutOff):
		r.fates[k] = cold
	default:
		r.fates[k] = orphaned
	}
	return nil
}
