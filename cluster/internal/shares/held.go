package shares

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// Held is the rights of one process. The zero Held is none.
type Held struct {
	members  int           // in the table's list
	place    int           // of this node among them; -1 if it is not listed
	from     int64         // monotonic time at which the loans of an earlier process have ended
	lasts    time.Duration // how long a borrower counts a loan
	lent     []lent
	borrowed []borrowed // those of one member have no partition in common
}

// A lent is partitions for which another process holds this node's right.
type lent struct {
	to    event.Process
	rows  ring.Set
	until int64 // monotonic time
}

// A borrowed is partitions for which this process holds another member's right.
type borrowed struct {
	from  string
	place int
	rows  ring.Set
	asked event.Time
}

// Of returns how much of a limit the process may admit for a key at now: its own right, unless that
// is lent, and the rights that it has borrowed.
func (h *Held) Of(now event.Time, key bucket.Hash, limit int64) (right int64) {
	p := key.Partition()
	if h.own(now, p) {
		right = ring.Right(h.members, h.place, key.Hi, limit)
	}
	for i := range h.borrowed {
		if b := &h.borrowed[i]; b.rows.Has(p) && now.Since(b.asked) < h.lasts {
			right += ring.Right(h.members, b.place, key.Hi, limit)
		}
	}
	return right
}

// own reports whether the process holds its node's right for a partition.
func (h *Held) own(now event.Time, partition int) bool {
	for i := range h.lent {
		if l := &h.lent[i]; l.rows.Has(partition) && now.Mono < l.until {
			return false
		}
	}
	return h.members > 0 && h.place >= 0 && now.Mono >= h.from
}
