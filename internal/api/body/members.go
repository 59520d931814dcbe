package body

import weirv1 "github.com/weir-io/weir/proto/weir/v1"

// Members are the cluster as one node sees it.
type Members struct {
	ClusterID     string   `json:"cluster_id"`
	Leader        string   `json:"leader"`
	Members       []Member `json:"members"`
	NodeID        string   `json:"node_id"` // of the node that answers
	PolicyHash    string   `json:"policy_hash"`
	PolicyVersion uint64   `json:"policy_version"`
	TableEpoch    uint64   `json:"table_epoch"`
	// Others are nodes that the table does not list: voters, nodes that are joining, and the one that answers.
	Others []Member `json:"others,omitempty"`
	// QuorumWarning says why there is no leader, or that one more failure would lose the quorum.
	QuorumWarning string `json:"quorum_warning,omitempty"`
}

// The values of [Member.Absence].
const (
	Unreachable = "unreachable" // it does not answer the asked node
	Joining     = "joining"     // a process answers that the table does not name yet
)

// A Member is one member.
type Member struct {
	NodeID     string `json:"node_id"`
	Boot       uint64 `json:"boot"`
	State      string `json:"state"`
	GRPCAddr   string `json:"grpc_addr"`
	HTTPAddr   string `json:"http_addr"`
	PeerAddr   string `json:"peer_addr"`
	Zone       string `json:"zone,omitempty"`
	Owned      uint32 `json:"owned"`
	Replicated uint32 `json:"replicated"`
	Raft       string `json:"raft_suffrage"`
	Leader     bool   `json:"leader"`
	Version    string `json:"version,omitempty"`
	// Cold is in how many of its partitions the node supposes lost counts; nil = it does not say.
	Cold *uint32 `json:"cold,omitempty"`
	// Quarantined are documents that the node cannot put in force, each as DOMAIN@VERSION.
	Quarantined []string `json:"quarantined,omitempty"`
	// SnapshotLag is the age in seconds, in steps of 10, of the oldest change that the node's
	// snapshot may lack; nil = it writes none.
	SnapshotLag *uint32 `json:"snapshot_lag_seconds,omitempty"`
	// Skew is by how many seconds the node's clock is ahead of the median; nil = it does not answer.
	Skew *float64 `json:"clock_skew_seconds,omitempty"`
	// Absence is empty if the process that the table names answers. State is what the table says.
	Absence string `json:"absence,omitempty"`
}

// OfMembers returns the body of a list of members.
func OfMembers(r *weirv1.ListMembersResponse) Members {
	out := Members{
		ClusterID: r.GetClusterId(), Leader: r.GetLeader(), NodeID: r.GetNodeId(), TableEpoch: r.GetTableEpoch(),
		PolicyHash: r.GetPolicyHash(), PolicyVersion: r.GetPolicyVersion(), Members: make([]Member, 0, len(r.GetMembers())),
		QuorumWarning: r.GetQuorumWarning(),
	}
	for _, m := range r.GetMembers() {
		out.Members = append(out.Members, ofMember(m, r.GetLeader()))
	}
	for _, m := range r.GetOthers() {
		other := ofMember(m, r.GetLeader())
		other.State = "none"
		out.Others = append(out.Others, other)
	}
	return out
}

func ofMember(m *weirv1.Member, leader string) Member {
	return Member{
		NodeID: m.GetNodeId(), Boot: m.GetBoot(), State: weirv1.Word(m.GetState()), Version: m.GetVersion(),
		GRPCAddr: m.GetGrpcAddr(), HTTPAddr: m.GetHttpAddr(), PeerAddr: m.GetPeerAddr(), Zone: m.GetZone(),
		Owned: m.GetOwned(), Replicated: m.GetReplicated(), Raft: m.GetRaftSuffrage(), Leader: m.GetNodeId() == leader,
		Quarantined: m.GetQuarantined(), SnapshotLag: m.SnapshotLagSeconds, Skew: m.ClockSkewSeconds, Cold: m.Cold, Absence: m.GetAbsence(),
	}
}
