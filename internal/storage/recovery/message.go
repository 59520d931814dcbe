package recovery

import (
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// An Ask says for which partitions its sender wants copies. It knows the counts of its others.
type Ask struct {
	Epoch   ring.Epoch // of the sender's table
	Cold    ring.Set
	Busy    bool    // the sender expects counts back soon
	Loading bool    // the sender is still reading its data directory
	Fetch   []Piece // without data: the copies to send, from their offsets on
}

// An Answer answers an Ask that names cold partitions.
type Answer struct {
	Rows   ring.Set // those of them that the sender knows to be the receiver's: it has no further copy of them
	Offers []Stamp
	Pieces []Piece
	// Restored says that the sender's data directory was copied or restored, so it may once have had newer copies.
	Restored bool
}

// A Piece is a part of a copy's buckets.
type Piece struct {
	Of     Stamp
	Offset int
	Data   []byte
}

// A Send is an Ask on its way, maybe to this process itself.
type Send struct {
	To  event.Process
	Ask *Ask
}

// MaxSize is the size of the largest copy that is offered or fetched, in bytes.
const MaxSize = 1 << 30

// maxSent is how many bytes of pieces an Answer has at most. Renewals of leases wait behind it.
const maxSent = 256 << 10
