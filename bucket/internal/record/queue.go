package record

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Queue says that a token or leaky bucket has booked turns. The bucket's own state cannot tell them from debt.
type Queue struct{ record }

// QueueTimes are the numbers of a [Queue].
type QueueTimes struct {
	// LastTurn is when the latest booked turn begins.
	LastTurn int64
	// Edited is where the bucket's backlog ended when its pace was changed, or 0.
	Edited int64
	// NotBefore is the last turn that was booked before that change. It is stored in milliseconds, rounded up.
	NotBefore int64
}

// QueueOf returns the queue of a bucket.
func QueueOf(t *slots.Table, bucket rules.Hash) Queue {
	return Queue{record{t, &kinds[queueKind], bucket, 0}}
}

// Times returns the numbers of the queue, and reports false if it does not exist or has expired at now.
func (q *Queue) Times(now int64) (_ QueueTimes, ok bool) {
	s := q.read()
	if s.Until <= now {
		return QueueTimes{}, false
	}
	return QueueTimes{LastTurn: s.State.B, Edited: s.State.C, NotBefore: s.State.A * milli}, true
}

// Set replaces the numbers of the queue. It adds a slot only if the queue has none, and does nothing if memory has no room.
func (q *Queue) Set(domain uint64, now int64, times QueueTimes) {
	if room := q.open(domain, now, times.LastTurn); room {
		q.edit(func(s *slots.Slot) {
			rewrite(s, now, limit.State{A: (times.NotBefore + milli - 1) / milli, B: times.LastTurn, C: times.Edited})
			s.Until = q.expiry(times.LastTurn)
		})
	}
}
