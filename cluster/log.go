package cluster

import (
	"context"

	"github.com/weir-io/weir/ring"
)

// A Log is the replicated log, as the cluster needs it to keep the table.
type Log interface {
	// Leading reports whether this node leads and has applied all that was
	// committed before its term.
	Leading() bool
	// Table returns the newest applied table, never nil.
	Table() *ring.Table
	// ChangeTable puts a change of the table into the log, if this node leads. It
	// returns the epoch of the table after it once that is applied here.
	ChangeTable(ctx context.Context, c *ring.Change) (epoch ring.Epoch, err error)
	// Term returns raft's current term.
	Term() uint64
	// NoLeader returns an error that names the voters which do not answer.
	NoLeader(ctx context.Context) error
}

// A Quorum is raft's configuration, which the leader keeps in step with the
// members.
type Quorum interface {
	// Servers returns raft's newest configuration.
	Servers() ([]ring.Server, error)
	// AddServer adds a non-voter, or makes one a voter. Only a leader can.
	AddServer(ctx context.Context, s ring.Server) error
	// DemoteServer makes a voter a non-voter. Only a leader can.
	DemoteServer(ctx context.Context, id string) error
	// RemoveServer takes a server out. Only a leader can.
	RemoveServer(ctx context.Context, id string) error
}

// A Roster knows which silent members have been replaced by new ones.
type Roster interface {
	// Due returns, at the leader, the ids of the nodes that are no members while they do not answer.
	Due() []string
	// Forget is called at each member with the id of a node that an operator has removed.
	Forget(id string)
}

// A Founder starts a log if there is none.
type Founder interface {
	// Fresh reports whether this node held no state of any log when it started.
	Fresh() bool
	// Bootstrap starts a new log of these voters; all of them are given the same list.
	Bootstrap(voters []ring.Server) error
	// ClusterID returns the id of the log's cluster, empty before its first entry. For a cluster that was
	// recovered it is the name of package lineage, which former members do not have.
	ClusterID() string
	// Await stores the name of the cluster that the node waits for.
	Await(cluster string)
	// Awaited returns the name that an earlier process has stored with Await, or "".
	Awaited() string
}

// A Proposer is the part of the replicated log that serves requests from other nodes.
type Proposer interface {
	// Abstain makes this node give up the lead without the network, or lets it stand for election again.
	Abstain(on bool)
	// ProposeLocal appends an encoded command if this node leads, and returns
	// its encoded result; an error if it does not lead or loses the lead.
	ProposeLocal(ctx context.Context, command []byte) (result []byte, err error)
	// Leader returns id and peer address of the leader, empty when none is known.
	Leader() (id, addr string)
	// TransferLead transfers leadership to another voter and returns once this node no longer leads.
	TransferLead(ctx context.Context) error
}
