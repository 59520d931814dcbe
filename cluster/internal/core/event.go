package core

import (
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/ring"
)

// An Event is what happened to a node: one of the types below.
type Event any

// A Tick reports that time has passed, and carries the node's current state. It must come several
// times within [event.Timings.Stall].
type Tick struct {
	Alive      []event.Process // processes that answer pings, sorted
	Raft       Leadership
	Candidates Candidates // unset where the node does not lead
	Observed   Observed
}

// Observed is what a node's pings and checks have shown of its peers.
type Observed struct {
	Clocks []skew.Sample   // the newest one of each peer that answers
	Slow   []event.Process // peers whose circuit breaker is open
	// Failing are the peers that keep missing checks. The leader is told of them.
	Failing []event.Process
	// Leases says whether a peer held a lease at its newest answer. It lacks peers of releases that do not tell.
	Leases map[event.Process]bool
	// Recalls are the peers that answer, and are asked for copies, sorted.
	Recalls []event.Process
}

// answered returns when the newest ping that a process answered was sent, now if that is not known. A
// process counts as alive for longer than a replica may go without a flush.
func (o *Observed) answered(now event.Time, p event.Process) event.Time {
	for i := range o.Clocks {
		if o.Clocks[i].Of == p {
			return o.Clocks[i].Sent
		}
	}
	return now
}

// A Table was applied. All tables come, in the order of the log.
type Table struct{ Table *ring.Table }

// Leadership is what this node knows of raft.
type Leadership struct {
	Term    uint64   // raft's current one, at this node
	Leader  string   // id; empty if none is known
	Leading bool     // this node leads and has applied all entries of earlier terms
	Voters  []string // of the newest configuration
}

// Alone reports whether this node gives itself its leases.
func (l *Leadership) Alone() bool { return l.Leading && len(l.Voters) == 1 }

// Candidates are the processes that may be members, sorted by id: they live and follow the
// log. Gone are ids of nodes that are given up: they are no members any more once they own
// nothing.
type Candidates struct {
	List   []ring.Member
	Gone   []string
	Absent []string // ids of members that gossip does not report
}

// A Mark says that a member is to leave, or to stay after all. Only the leader acts on it.
type Mark struct {
	ID      string
	Leaving bool
}

// Stopping says that the process is about to end: it is to deliver all that it admitted on rights, to
// accept no further hand-over, and as the leader to plan no further change.
type Stopping struct{}

// Received is a message of another node, or of this one.
type Received struct {
	From    event.Process
	Message Message
}

// Committed is the outcome of the change that a [Propose] with Plan asked for. Epoch is the
// table's after it, 0 if the change was refused or may not have been made.
type Committed struct{ Epoch ring.Epoch }

// An Effect is what the caller is to do: a [Send], a [Propose], a [Judged], a [Resign] or a [Stand].
type Effect any

// Resign asks that this node stops leading and asks for no votes, until a [Stand]. It goes on voting and following.
type Resign struct{ Reason string }

// Stand asks that this node stands for election again.
type Stand struct{}

// Judged asks for operators to be told of a member's new standing.
type Judged struct {
	Member   event.Process
	Standing Standing
	// Rest is how long a member that is [Returned] gets no rows, if it has lost them repeatedly. Otherwise it is 0.
	Rest time.Duration
}

// Send asks for a message to be sent. Messages to one process arrive in order or not at
// all. Boot 0 is whichever process the node has.
type Send struct {
	To      event.Process
	Message Message
}

// Propose asks for a change to be put into the log. With Plan the outcome must be told by
// a [Committed]; the table tells of the others.
type Propose struct {
	Change *ring.Change
	Plan   bool
}

// A Message is what nodes send each other: one of the types below, or a message of package replication,
// rights, reach, heal or recall.
type Message any

// Renew asks the leader for a lease. Epoch is of the sender's newest applied table; Leased
// says that it has a lease already.
type Renew struct {
	Number  lease.Number
	Epoch   ring.Epoch
	Leased  bool
	Slow    []event.Process // peers that keep missing the sender's checks
	Lagging []event.Process // replicas and targets of the sender's rows that stay out of sync
	CutOff  []event.Process // members without a lease that talk with the sender, and that another leader may serve
}

// Renewed grants the lease that a Renew asked for. Epoch is of the leader's newest applied
// table; HandOver names rows that the node is to hand over to their replicas.
type Renewed struct {
	Number   lease.Number
	Epoch    ring.Epoch
	HandOver []replication.RowAt
}

// Confirm asks a voter for its term.
type Confirm struct{ Round lease.Round }

// Confirmed answers a Confirm.
type Confirmed struct {
	Round lease.Round
	Term  uint64
}

// Moves asks the leader to change rows that the sender owns.
type Moves struct{ Moves []replication.Move }
