package replication

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// A Flush is what an owner sends to one node at once: parts of rows that this node
// replicates. Numbers rise by one within a session; a new session begins from nothing. One
// without frames says that nothing has changed.
type Flush struct {
	Session, Number uint64
	Frames          []Frame
}

// A Frame is a part of one row. Owner and Receiver are the epochs at which the sender
// became the row's owner and the receiver entered the row. They identify frames left over from an
// earlier assignment of either node.
type Frame struct {
	Partition       int
	Owner, Receiver ring.Epoch
	Begin           bool          // the row is sent anew, from here on
	Keep            bool          // with Begin: a receiver that handed the row over may add this to its copy
	Filled          bool          // all buckets were sent
	Cut             uint64        // number of the hand-over that this frame completes; 0 = none
	Header          bucket.Header // with Begin and Cut, and once the buckets of a replay are sent
	Offset          time.Duration // with Begin and Cut: of the row's time from the sender's clock
	Buckets         int           // with Cut: how many are not neutral at Header.Time
	Digest          uint64        // with Cut: of these
	Entries         []byte        // states of buckets, as the store wrote them
}

// An Ack answers a Flush.
type Ack struct {
	Session, Number uint64    // everything up to Number was taken
	Gap             bool      // a flush was missing: all rows must be sent anew
	Refused         []Refusal // rows that must be sent anew
	Complete        []uint64  // numbers of hand-overs whose row is complete, digest included
}

// A Refusal names a stream of a row that its receiver cannot follow.
type Refusal struct {
	Partition       int
	Owner, Receiver ring.Epoch
}

// A Move asks the leader to change a row from the one of epoch From: the replica that was
// filled takes its place, or the replica becomes the owner.
type Move struct {
	Partition      int
	From           ring.Epoch
	Owner, Replica event.Process
}

// A RowAt names a row as it is at an epoch of its own.
type RowAt struct {
	Partition int
	Epoch     ring.Epoch
}
