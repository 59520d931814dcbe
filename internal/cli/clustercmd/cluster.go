package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/membership/settle"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Cluster is the command weir cluster.
type Cluster struct {
	Members membersCmd `cmd:"" help:"List the members of the cluster."`
	Table   tableCmd   `cmd:"" help:"Show which node owns how much of the key space."`
	Warm    warmCmd    `cmd:"" help:"Stop assuming usage for keys whose counts were lost."`
	Drain   drainCmd   `cmd:"" help:"Move all partitions of a node to others."`
	Remove  removeCmd  `cmd:"" help:"Forget a node that will never come back."`
	Wait    waitCmd    `cmd:"" set:"timeout=2m" help:"Wait until no partition moves and every one has its replica."`
	Keys    keysCmd    `cmd:"" help:"Manage the keys that encrypt gossip."`
	Recover recoverCmd `cmd:"" help:"Make a stopped node the only voter, after most voters are lost for good."`
}

type membersCmd struct{ nodes.Flags }

// Help is shown by --help.
func (membersCmd) Help() string {
	return `Shows the cluster as one node sees it: every member with its state and addresses, how many of the 1024 partitions it owns and replicates, and its role in raft. The leader is marked with a star. A replica keeps a copy of a partition, and takes over if the owner dies. SKEW is how far a node's clock is ahead of the median: beyond 0.5s either way it gets no further partitions, beyond 2s it is drained.

A node is unreachable if it does not respond to the node that you asked, silent once the leader has moved its partitions for that reason, and joining until the partition table lists its current process. The last line says why there is no leader, or that one more failure would lose the quorum.

Example:

  weir cluster members --addr 10.0.0.1:7070 -o json`
}

// printSnapshotLag says how far the snapshots are behind, if any are written.
func printSnapshotLag(s *console.Streams, members []body.Member) {
	var behind []string
	writers := 0
	for _, m := range members {
		if m.SnapshotLag == nil {
			continue
		}
		if writers++; *m.SnapshotLag > 0 {
			behind = append(behind, fmt.Sprintf("%s by %v", m.NodeID, time.Duration(*m.SnapshotLag)*time.Second))
		}
	}
	switch {
	case writers == 0:
	case len(behind) > 0:
		s.Printf("\nsnapshots are behind: %s\n", strings.Join(behind, ", "))
	default:
		s.Printf("\nsnapshots of %d nodes are up to date\n", writers)
	}
}

// Run lists the members.
func (c *membersCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListMembers, &weirv1.ListMembersRequest{})
	if err != nil {
		return err
	}
	all := body.OfMembers(r)
	members := slices.Concat(all.Members, all.Others)
	t := console.Table{Head: []string{"NODE", "STATE", "GRPC", "HTTP", "PEER", "ZONE", "OWNS", "REPLICAS", "RAFT", "SKEW", "VERSION"}}
	for _, j := range members {
		name := j.NodeID
		if j.Leader {
			name += " *"
		}
		skew := ""
		if j.Skew != nil {
			skew = fmt.Sprintf("%gs", *j.Skew)
		}
		t.Add(name, stateOf(&j), cmp.Or(j.GRPCAddr, "-"), cmp.Or(j.HTTPAddr, "-"), j.PeerAddr, j.Zone,
			fmt.Sprint(j.Owned), fmt.Sprint(j.Replicated), j.Raft, skew, j.Version)
	}
	if s.JSON {
		return s.PrintJSON(all)
	}
	t.Print(s.Out, "")
	printCold(s, members)
	printSnapshotLag(s, members)
	for _, m := range members {
		if len(m.Quarantined) == 0 {
			continue
		}
		source := "its log"
		if m.GRPCAddr != "" {
			source = "weir policy get --addr " + m.GRPCAddr
		}
		s.Printf("\n%s has quarantined %s: %s says why\n", m.NodeID, strings.Join(m.Quarantined, ", "), source)
	}
	s.Printf("\ncluster %s as %s sees it: table epoch %d, policy version %d\n", r.GetClusterId(), r.GetNodeId(), r.GetTableEpoch(), r.GetPolicyVersion())
	if r.GetPolicyVersion() == 0 {
		s.Printf("no policies yet: every request is allowed until weir policy apply\n")
	}
	if r.GetLeader() == "" {
		s.Printf("%s\n", settle.NoLeader(r))
	} else if r.GetQuorumWarning() != "" {
		s.Printf("%s\n", r.GetQuorumWarning())
	}
	return nil
}

// stateOf returns the state of a member in the table, unless the asked node knows better.
func stateOf(m *body.Member) string {
	if m.Absence == "" || m.Absence == body.Unreachable && m.State == "silent" {
		return m.State
	}
	return m.Absence
}

type tableCmd struct{ nodes.Flags }

// Help is shown by --help.
func (tableCmd) Help() string {
	return `Prints one line per node; -o json also prints all 1024 partitions. MOVING TO IT counts the partitions that the node will take over once it has a copy. FILLING counts copies that are not complete yet. LAG is how far the node's replicas are behind; a crash of the node would lose the hits of that time.

Example:

  weir cluster table -o json | jq '.rows[17]'`
}

// A Row is one partition's line in the table.
type Row struct {
	Partition int    `json:"partition"`
	Owner     string `json:"owner"`
	Replica   string `json:"replica,omitempty"`
	Target    string `json:"target,omitempty"`
	State     string `json:"state"`
	Since     uint64 `json:"since"`
}

// Run prints the table.
func (c *tableCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.GetTable, &weirv1.GetTableRequest{})
	if err != nil {
		return err
	}
	type nodeJSON struct {
		NodeID  string `json:"node_id"`
		State   string `json:"state"`
		Owns    int    `json:"owns"`
		Shadows int    `json:"shadows"`
		Moving  int    `json:"moving"`
		// Filling and Lag are unset if the node does not answer.
		Filling *uint32  `json:"filling,omitempty"`
		Lag     *float64 `json:"replica_lag_seconds,omitempty"`
	}
	nodes := make([]nodeJSON, len(r.GetMembers()))
	for i, m := range r.GetMembers() {
		nodes[i] = nodeJSON{NodeID: m.GetNodeId(), State: weirv1.Word(m.GetState()), Filling: m.Filling, Lag: m.ReplicaLagSeconds}
	}
	name := func(place int32, count func(*nodeJSON)) string {
		if place < 0 || int(place) >= len(nodes) {
			return ""
		}
		count(&nodes[place])
		return nodes[place].NodeID
	}
	rows := make([]Row, len(r.GetRows()))
	for p, row := range r.GetRows() {
		rows[p] = Row{
			Partition: p, State: weirv1.Word(row.GetState()), Since: row.GetSince(),
			Owner:   name(row.GetOwner(), func(n *nodeJSON) { n.Owns++ }),
			Replica: name(row.GetReplica(), func(n *nodeJSON) { n.Shadows++ }),
			Target:  name(row.GetTarget(), func(n *nodeJSON) { n.Moving++ }),
		}
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"epoch": r.GetEpoch(), "members": nodes, "rows": rows})
	}
	t := console.Table{Head: []string{"NODE", "STATE", "OWNS", "SHARE", "REPLICAS", "MOVING TO IT", "FILLING", "LAG"}}
	for _, n := range nodes {
		filling, lag := "?", "?"
		if n.Filling != nil && n.Lag != nil {
			filling, lag = fmt.Sprint(*n.Filling), "< 0.5s"
			if *n.Lag > 0 {
				lag = console.Seconds(*n.Lag)
			}
		}
		t.Add(n.NodeID, n.State, fmt.Sprint(n.Owns), console.Percent(int64(n.Owns), int64(len(rows))), fmt.Sprint(n.Shadows), fmt.Sprint(n.Moving), filling, lag)
	}
	t.Print(s.Out, "")
	s.Printf("\ntable epoch %d, %d partitions\n", r.GetEpoch(), len(rows))
	return nil
}
