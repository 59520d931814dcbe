package replication

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
)

// AwaitTime returns for how long a caller of [Machine.Await] should wait. A receiver that has not acknowledged a flush in
// that time is late, and later callers do not wait for it.
func AwaitTime(roundTrip time.Duration) time.Duration { return 100*time.Millisecond + 3*roundTrip }

// A wait is one call of [Machine.Await].
type wait struct {
	left   int  // copies without an acknowledgement
	missed bool // a replica may lack the changes
	done   func(copied bool)
}

// end records the result for one copy.
func (w *wait) end(copied bool) {
	w.missed = w.missed || !copied
	w.left--
	if w.left == 0 {
		w.done(!w.missed)
	}
}

// An awaited is the copy of one row that a wait needs from a link.
type awaited struct {
	wait      *wait
	partition int
}

// Await sends the changes that some rows have had so far ahead of the next pass, and returns what is to be sent now.
// It calls done at most once, from this or a later call of the Machine. copied is false if a replica is missing, late or
// out of sync. If a receiver stops answering, done comes late, so the caller needs a timeout.
func (m *Machine) Await(now event.Time, partitions []int, done func(copied bool)) (sends []Send) {
	w := &wait{left: 1, done: done}
	for _, p := range partitions {
		r, replica := &m.rows[p], m.replica(p)
		covered := r.kept // the new owner has acknowledged the hand-over
		for i := range r.to {
			c := &r.to[i]
			// A target that has got all buckets may become the replica at any time.
			needed := c == replica || c.phase >= filled
			if needed && c.failed == 0 && !m.late(now, c.link) {
				c.link.unread = append(c.link.unread, awaited{w, p})
				w.left++
				covered = covered || c == replica
			}
		}
		w.missed = w.missed || !covered
	}
	w.end(true)
	for _, l := range m.links {
		sends = m.appendAwaited(sends, now, l)
	}
	return sends
}

func (m *Machine) late(now event.Time, l *link) bool {
	return len(l.open) > 0 && now.Mono-l.open[0].at > int64(AwaitTime(m.t.RoundTrip))
}

// appendAwaited appends a flush with the rows that callers wait for. A link has one such flush open at a time, so the
// calls of one round trip share the next one.
func (m *Machine) appendAwaited(sends []Send, now event.Time, l *link) []Send {
	if len(l.unread) == 0 || len(l.open) >= m.window() || slices.ContainsFunc(l.open, func(s sent) bool { return s.early }) {
		return sends
	}
	frames, read := m.readAwaited(now, l)
	if len(frames) > 0 {
		sends = append(sends, m.send(now, l, frames))
		l.open[len(l.open)-1].early = true
	}
	if len(l.open) == 0 {
		m.acknowledged(read)
		return sends
	}
	newest := &l.open[len(l.open)-1] // the changes are in it, or in an earlier flush
	newest.awaited = append(newest.awaited, read...)
	return sends
}

// readAwaited reads as many awaited rows as one flush takes, and removes those from l.unread that it has read completely.
func (m *Machine) readAwaited(now event.Time, l *link) (frames []Frame, read []awaited) {
	unread, left := l.unread[:0], maxBytes
	for _, a := range l.unread {
		r := &m.rows[a.partition]
		i := slices.IndexFunc(r.to[:], func(c receiver) bool { return c.link == l })
		more := false
		switch {
		case i < 0 || r.cut != 0 || r.to[i].failed != 0: // nothing is left to send, or the row begins again
		case left <= r.to[i].room() || (r.to[i].phase == waiting && r.to[i].at > now.Mono):
			more = true
		default:
			m.store.ExpediteLogs(a.partition, i)
			var f Frame
			f, more = m.frame(now, a.partition, i, left)
			if !f.empty() {
				frames = append(frames, f)
				left -= len(f.Entries) + frameBytes
			}
		}
		if more {
			unread = append(unread, a)
		} else {
			read = append(read, a)
		}
	}
	l.unread = unread
	return frames, read
}

// acknowledged ends the waits for some rows, of which a link has no changes left to deliver.
func (m *Machine) acknowledged(rows []awaited) {
	for _, a := range rows {
		replica := m.replica(a.partition)
		a.wait.end(m.rows[a.partition].kept || (replica != nil && replica.phase == inSync))
	}
}

// endWaits ends all waits for a link whose rows have other receivers now, or begin again.
func (m *Machine) endWaits(l *link) {
	m.acknowledged(l.unread)
	for i := range l.open {
		m.acknowledged(l.open[i].awaited)
	}
}
