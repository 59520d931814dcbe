package replication

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// A link is what an owner sends to one process: copies of all rows that both share.
type link struct {
	to      event.Process
	session uint64
	number  uint64 // of the newest flush
	open    []sent // flushes without an acknowledgement, oldest first
	last    int64  // monotonic time of the newest flush
	heard   int64  // of the newest acknowledgement, in any session
	acked   int64  // the receiver has every change from before this time
	seen    int64  // when the receiver was last known to answer pings
	pass    pass
	unread  []awaited // rows that callers of Await need, and that no flush has yet
	// lastFill is the number of the newest flush that completes the filling of a row.
	lastFill uint64
}

// A pass reads the changes of all rows of a link once. It takes as many flushes as they need.
type pass struct {
	began   int64 // monotonic time
	left    int   // rows that are still to be read: the last ones
	bytes   int   // read so far
	skipped bool  // a row was left out, because it waits or is stopped
}

// maxPace is the longest time between the beginnings of two passes, whatever they cost.
const maxPace = 400 * time.Millisecond

// due reports whether the next pass may begin. It may do so a little early: ticks come about every
// [event.Timings.Flush], and a pass that just misses one would wait twice as long.
func (p *pass) due(now event.Time, t *event.Timings, links int) bool {
	pace := max(t.Flush, min(costShare*t.ByteCost*time.Duration(links*p.bytes), maxPace))
	return now.Mono-p.began >= int64(pace-t.Flush/10)
}

// costShare paces passes: those of all links together take one part in so many of the time, until maxPace
// is reached. Rarer passes send a busy key less often, and find changed slots closer together.
const costShare = 32

// A sent is a flush without an acknowledgement. Times are monotonic.
type sent struct {
	number  uint64
	at      int64
	covers  int64     // when the pass began that the flush completes; 0 = it completes none
	early   bool      // it was sent for callers of Await, outside of a pass
	awaited []awaited // what its acknowledgement confirms
}

// A Send is a flush on its way.
type Send struct {
	To    event.Process
	Flush *Flush
}

// link returns the link to a process, a new one if there is none.
func (m *Machine) link(now event.Time, to event.Process) *link {
	i, found := slices.BinarySearchFunc(m.links, to, func(l *link, to event.Process) int { return compare(l.to, to) })
	if !found {
		// Sessions of one process rise, whatever became of earlier links to the same node.
		m.links = slices.Insert(m.links, i, &link{to: to, session: uint64(now.Mono) + 1, heard: now.Mono, acked: now.Mono, seen: now.Mono})
	}
	return m.links[i]
}

// linked returns the link to a process, nil if there is none.
func (m *Machine) linked(to event.Process) *link {
	if i := slices.IndexFunc(m.links, func(l *link) bool { return l.to == to }); i >= 0 {
		return m.links[i]
	}
	return nil
}

// outage is for how long a receiver must have been out of reach for flushes to it to count as lost.
const outage = 2 * time.Second

// reached notes that the receiver of a link answers pings. After an outage its rows are sent again at once.
func (m *Machine) reached(now event.Time, l *link) {
	if now.Mono-max(l.seen, l.heard) > int64(outage) && len(l.open) >= maxOpen {
		m.restart(now, l)
	}
	l.seen = now.Mono
}

func compare(a, b event.Process) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Boot, b.Boot))
}

// prune forgets links that no row uses.
func (m *Machine) prune() {
	used := make(map[*link]bool, len(m.links))
	for p := range m.rows {
		for i := range m.rows[p].to {
			if l := m.rows[p].to[i].link; l != nil {
				used[l] = true
			}
		}
	}
	for _, l := range m.links {
		if !used[l] {
			m.endWaits(l)
		}
	}
	m.links = slices.DeleteFunc(m.links, func(l *link) bool { return !used[l] })
}

// restart begins a session anew: every row of the link is sent again.
func (m *Machine) restart(now event.Time, l *link) {
	for p := range m.rows {
		for i := range m.rows[p].to {
			if c := &m.rows[p].to[i]; c.link == l {
				m.again(now, p, i)
			}
		}
	}
	m.endWaits(l)
	*l = link{to: l.to, session: max(l.session, uint64(now.Mono)) + 1, last: now.Mono, heard: l.heard, acked: l.acked, seen: l.seen}
}

// again sends a row to its i-th receiver anew, after a while. A row that was stopped to be
// handed to it goes on here, unless the leader was asked for the hand-over.
func (m *Machine) again(now event.Time, p, i int) {
	r := &m.rows[p]
	c := &r.to[i]
	if c.phase != waiting {
		m.store.Capture(p, i, false)
		m.stats.FillsRefused++
	}
	c.phase, c.at, c.failed = waiting, now.Mono+int64(m.t.Flush), cmp.Or(c.failed, now.Mono)
	if r.cut != 0 && !r.done && r.next == c.link.to {
		m.takeBack(p)
	}
}

// window returns how many flushes to one node may be without an acknowledgement. Those of one round trip are on
// their way even if the receiver keeps up.
func (m *Machine) window() int { return maxOpen + int(m.t.RoundTrip/max(m.t.Flush, 1)) }

// SetLeased says whether this process holds a lease. Without one it does not send rows again merely because their
// acknowledgements are missing. The receiver would discard its complete copies just before it takes the rows over.
func (m *Machine) SetLeased(leased bool) { m.unleased = !leased }

// Flushes returns what is to be sent now.
func (m *Machine) Flushes(now event.Time) []Send {
	var sends []Send
	for _, l := range m.links {
		lost := len(l.open) > 0 && now.Mono-l.heard > int64(m.t.Lost) && now.Mono-l.open[0].at > int64(m.t.Lost)
		if lost && !m.unleased {
			m.restart(now, l)
		}
		sends = m.appendAwaited(sends, now, l)
		for len(l.open) < m.window() && (l.pass.left > 0 || l.pass.due(now, m.t, len(m.links))) {
			if l.pass.left == 0 {
				l.pass = pass{began: now.Mono, left: ring.Partitions}
			}
			frames := m.frames(now, l)
			if l.pass.bytes == 0 && now.Mono-l.last < int64(m.t.Mark) {
				switch {
				case l.pass.skipped:
				case len(l.open) == 0:
					l.acked = l.pass.began // the receiver has all there is
				default:
					l.open[len(l.open)-1].covers = l.pass.began
				}
				break
			}
			sends = append(sends, m.send(now, l, frames))
			if l.pass.left == 0 {
				l.open[len(l.open)-1].covers = l.pass.began
			}
		}
	}
	return sends
}

// send numbers a flush.
func (m *Machine) send(now event.Time, l *link, frames []Frame) Send {
	l.number++
	l.last = now.Mono
	l.open = append(l.open, sent{number: l.number, at: now.Mono})
	return Send{To: l.to, Flush: &Flush{Session: l.session, Number: l.number, Frames: frames}}
}

// frames reads what has changed of the rows of a link, as much as one flush takes.
func (m *Machine) frames(now event.Time, l *link) []Frame {
	var frames []Frame
	left := maxBytes
	for ; l.pass.left > 0; l.pass.left-- {
		p := ring.Partitions - l.pass.left
		r := &m.rows[p]
		for i := range r.to {
			c := &r.to[i]
			if c.link != l || c.phase == waiting && c.at > now.Mono || r.cut != 0 {
				l.pass.skipped = l.pass.skipped || c.link == l
				continue
			}
			if left <= c.room() {
				return frames
			}
			f, more := m.frame(now, p, i, left)
			if !f.empty() {
				frames = append(frames, f)
				left -= len(f.Entries) + frameBytes
				l.pass.bytes += len(f.Entries) + frameBytes
			}
			if more {
				return frames // the rest of the row comes next
			}
		}
	}
	return frames
}

// room returns how many bytes a flush must have left to begin with the receiver's row. A call changes its bucket and several
// records. If the owner crashed between two flushes that have a part of them each, a repetition could count twice.
func (c *receiver) room() int {
	if c.phase == inSync {
		return maxBytes / 4
	}
	return 0
}

func (f *Frame) empty() bool {
	return !f.Begin && !f.Filled && f.Header.ColdSince == 0 && len(f.Entries) == 0
}

// frameBytes is about what a frame takes besides its entries.
const frameBytes = 64

// frame reads what the i-th receiver of a row has not got yet; more says that it did not all
// fit into most bytes.
func (m *Machine) frame(now event.Time, p, i, most int) (f Frame, more bool) {
	r := &m.rows[p]
	c := &r.to[i]
	f = Frame{Partition: p, Owner: r.owner, Receiver: c.since}
	if c.phase == waiting {
		m.store.Capture(p, i, true)
		f.Begin, f.Keep, f.Header, f.Offset = true, c.keep, m.store.Header(now.Now, p), m.store.Offset(now.Now, p)
		c.phase, c.keep, c.cold = filling, false, lossOf(f.Header)
	}
	var h bucket.Header // read first, so that the changes have all buckets of a replay
	if c.cold != (loss{}) {
		h = m.store.Header(now.Now, p)
	}
	m.changes, more = m.store.Changes(now.Now, p, i, m.changes[:0], most)
	f.Entries = append(f.Entries, m.changes...)
	if lossOf(h) != c.cold && !more {
		f.Header, c.cold = h, lossOf(h)
	}
	if c.phase == filling && !more {
		c.phase, c.number, f.Filled = filled, c.link.number+1, true
		c.link.lastFill = c.number
	}
	return f, more
}

// A loss says since when a row waits for its counts, and which copy it uses meanwhile. It is zero if the row does not wait.
type loss struct{ since, base int64 }

func lossOf(h bucket.Header) loss {
	if h.Replayed {
		return loss{}
	}
	return loss{h.ColdSince, h.Gap}
}

// Acked handles an acknowledgement from a process. Each flush has one, in order. If one is missing,
// the owner cannot know which rows it refused. One that comes again is ignored.
func (m *Machine) Acked(now event.Time, from event.Process, a *Ack) {
	l := m.linked(from)
	if l == nil || l.session != a.Session || !a.Gap && a.Number <= l.number-uint64(len(l.open)) {
		m.stats.AcksIgnored++
		return
	}
	if a.Gap || len(l.open) == 0 || l.open[0].number != a.Number {
		m.restart(now, l)
		return
	}
	l.heard, l.acked = now.Mono, max(l.acked, l.open[0].covers)
	confirmed := l.open[0].awaited
	l.open = slices.Delete(l.open, 0, 1)
	for _, refused := range a.Refused {
		if refused.Partition < 0 || refused.Partition >= ring.Partitions {
			continue
		}
		r := &m.rows[refused.Partition]
		for i := range r.to {
			if c := &r.to[i]; c.link == l && r.owner == refused.Owner && c.since == refused.Receiver {
				m.again(now, refused.Partition, i)
			}
		}
	}
	if m.moving || a.Number <= l.lastFill {
		m.confirmRows(l, a)
	}
	m.acknowledged(confirmed)
}

// confirmRows records the fillings and the hand-overs that an acknowledgement completes.
func (m *Machine) confirmRows(l *link, a *Ack) {
	for p := range m.rows {
		r := &m.rows[p]
		for i := range r.to {
			if c := &r.to[i]; c.link == l && c.phase == filled && c.number <= a.Number {
				c.phase, c.failed = inSync, 0
			}
		}
		if r.cut != 0 && r.next == l.to && slices.Contains(a.Complete, r.cut) {
			r.done = true
		}
	}
}

// Lag returns how far the replicas are behind at most: they have acknowledged every change that is older.
// A row that has to be sent anew is behind until that is done. Lag is 0 if this node has no replicas.
func (m *Machine) Lag(now event.Time) (lag time.Duration) {
	for _, l := range m.links {
		lag = max(lag, time.Duration(now.Mono-l.acked))
	}
	for _, since := range m.failing {
		lag = max(lag, time.Duration(now.Mono-since))
	}
	return lag
}

// Lagging returns the replicas and targets that have acknowledged nothing for [event.Timings.Lost], or
// have refused a row for so long, as one does whose memory is full.
func (m *Machine) Lagging(now event.Time) (lagging []event.Process) {
	long := func(since int64) bool { return now.Mono-since > int64(m.t.Lost) }
	for _, l := range m.links {
		if long(l.heard) {
			lagging = append(lagging, l.to)
		}
	}
	for to, since := range m.failing {
		if long(since) && !slices.Contains(lagging, to) {
			lagging = append(lagging, to)
		}
	}
	return lagging
}

// failing yields, for each copy that has to be sent anew, its receiver and the monotonic time of its first failure.
func (m *Machine) failing(yield func(event.Process, int64) bool) {
	for p := range m.rows {
		for i := range m.rows[p].to {
			if c := &m.rows[p].to[i]; c.failed != 0 && !yield(c.link.to, c.failed) {
				return
			}
		}
	}
}

var _ Store = (*bucket.Store)(nil)
