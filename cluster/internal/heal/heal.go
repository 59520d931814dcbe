// Package heal delivers the hits that a node admitted on rights to the owners, which add them to their counts.
//
// The hits of a partition travel as numbered chunks, one at a time. A chunk is sent again until an
// owner acknowledges it, and the owner's store counts each number once. A node that becomes the owner
// begins to count its own chunks in the same step.
//
// A [Machine] does no I/O, is handed the time and starts no goroutine. One goroutine uses it. Checks
// run beside it and share only the overlay and the store with it, which lock by partition.
package heal

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/ring"
)

const (
	resendAfter = 500 * time.Millisecond // without an acknowledgement
	linkWait    = 5 * time.Second        // for a note of the owner, before a chunk is sent without one
	maxCells    = 4096                   // a Delivery that has so many gets no further chunk
	stepTallies = 1 << 14                // that one Step closes: leases and loans wait for it
	sweepRows   = 16                     // partitions of the overlay that one Sweep looks at
)

// A Store adds chunks to the partitions that it serves. [bucket.Store] is one.
type Store interface {
	Heal(now int64, sender string, sent int64, c *bucket.Chunk) (dropped int, err error)
}

// A Delivery is chunks for one owner.
type Delivery struct {
	Sent   int64 // the sender's time, in nanoseconds since the Unix epoch
	Chunks []*bucket.Chunk
}

// Delivered answers a Delivery. Chunks that it does not name are to be sent again.
type Delivered struct{ Results []Result }

// A Result says that a chunk is counted, or where to send it.
type Result struct {
	Partition int
	Number    int64
	Owner     string // id of the partition's owner; empty = the chunk is counted
}

// A Send is a delivery on its way.
type Send struct {
	To       event.Process
	Delivery *Delivery
}

// Stats counts chunks since the process began.
type Stats struct {
	Delivered uint64 // of this node, counted by an owner
	Resent    uint64 // of this node, sent more than once
	Malformed uint64 // of other nodes, refused
	Ignored   uint64 // counted before, and results for chunks that wait for none
	NoRoom    uint64 // refused for now, because this node had no memory to note their sender
	Dropped   uint64 // tallies that this node had no memory for as their owner
}

// A Machine is one node's part in healing.
type Machine struct {
	store    Store
	overlay  *overlay.Overlay
	number   int64     // of the newest chunk
	open     []*closed // by partition
	budget   int       // tallies that this step may still close
	hand     int       // the next partition to sweep
	stats    Stats
	quickest []arrival // one for each recent sender
	stopping bool
	// noted has the monotonic time of each node's newest note, by id.
	noted map[string]int64
	// inherited has, for each partition, the chunks that an earlier process has left, in their order. It is
	// nil if there are none.
	inherited map[int][]*bucket.Chunk
}

// A closed is a chunk that no owner has acknowledged.
type closed struct {
	chunk *bucket.Chunk
	at    int64         // monotonic time at which it was closed
	to    event.Process // where it was sent last
	due   int64         // monotonic time at which it is sent there again
	told  string        // the owner by a newer table than this node's
}

// New returns a machine that empties an overlay and adds to a store.
func New(store Store, o *overlay.Overlay) *Machine {
	return &Machine{store: store, overlay: o, noted: map[string]int64{}}
}

// Stats returns what became of chunks so far.
func (m *Machine) Stats() Stats { return m.stats }

// Unsent returns how many buckets have hits that no owner has acknowledged.
func (m *Machine) Unsent() int {
	n := int(m.overlay.Usage().Unsent)
	for _, c := range m.open {
		n += len(c.chunk.Tallies)
	}
	for p := 0; p < ring.Partitions && m.inherited != nil; p++ {
		for _, c := range m.inherited[p] {
			n += len(c.Tallies)
		}
	}
	return n
}

// Stop says that the process is about to end. From now on no hits wait for a cancel: they would be lost.
func (m *Machine) Stop() { m.stopping = true }

// Sweep frees some of the overlay's entries that count nothing any more.
func (m *Machine) Sweep(now event.Time) {
	for range sweepRows {
		m.overlay.Sweep(now.Now, m.hand)
		m.hand = (m.hand + 1) % ring.Partitions
	}
}

func (m *Machine) find(partition int) (place int, found bool) {
	return slices.BinarySearchFunc(m.open, partition, func(c *closed, p int) int { return cmp.Compare(c.chunk.Partition, p) })
}

// close returns the next chunk of a partition, nil if there is none or this step has closed enough. Hits that
// may yet be cancelled wait, unless this node is the owner: it would admit them a second time.
func (m *Machine) close(now event.Time, partition int, own bool) *bucket.Chunk {
	if m.budget <= 0 {
		return nil
	}
	if c := m.nextInherited(partition); c != nil {
		return c
	}
	take := m.overlay.CloseDue
	if own || m.stopping {
		take = m.overlay.Close
	}
	tallies := take(now.Now, partition)
	if tallies == nil {
		return nil
	}
	m.number++
	m.budget -= len(tallies)
	return &bucket.Chunk{Partition: partition, Number: m.number, Tallies: tallies}
}

// Step counts the hits of partitions that this process owns, and returns the deliveries that are due.
// leased reports whether another member has a lease: one without would count nothing.
func (m *Machine) Step(now event.Time, s *event.Situation, leased func(id string) bool) (sends []Send) {
	m.budget = stepTallies
	maps.DeleteFunc(m.noted, func(id string, _ int64) bool { return s.Table.Find(id) < 0 })
	for p := range m.due() {
		to, ok := receiver(s, leased, p, "")
		if !ok {
			continue
		}
		if i, found := m.find(p); !found {
			if c := m.close(now, p, to == s.Self); c != nil {
				m.open = slices.Insert(m.open, i, &closed{chunk: c, at: now.Mono})
			}
		}
	}
	var cells []int // of each send
	for _, c := range m.open {
		to, ok := receiver(s, leased, c.chunk.Partition, c.told)
		if ok && to == s.Self {
			m.countOwn(now, s, c)
			continue
		}
		if !ok || now.Mono < c.due || !m.canAcknowledge(now, to, c) {
			continue
		}
		i := slices.IndexFunc(sends, func(s Send) bool { return s.To == to })
		if i < 0 {
			i, sends, cells = len(sends), append(sends, Send{To: to, Delivery: &Delivery{Sent: now.Now}}), append(cells, 0)
		}
		if cells[i] >= maxCells {
			continue
		}
		for _, t := range c.chunk.Tallies {
			cells[i] += len(t.Cells)
			if t.Deferred != nil {
				cells[i] += 2 + len(t.Deferred.Name)/16 // it takes the bytes of so many
			}
		}
		if c.to != (event.Process{}) {
			m.stats.Resent++
		}
		c.to, c.due, c.told = to, now.Mono+int64(resendAfter), ""
		sends[i].Delivery.Chunks = append(sends[i].Delivery.Chunks, c.chunk)
	}
	m.open = slices.DeleteFunc(m.open, func(c *closed) bool { return c.chunk == nil })
	return sends
}

// Noted records that a note of another node has arrived.
func (m *Machine) Noted(now event.Time, from string) { m.noted[from] = now.Mono }

// canAcknowledge reports whether the notes of an owner have arrived since a chunk was closed. The fault that caused the hits
// may also lose the acknowledgement. The next owner would then count the chunk again, and later add the first one's copy.
func (m *Machine) canAcknowledge(now event.Time, owner event.Process, c *closed) bool {
	noted, known := m.noted[owner.ID]
	return !known || noted > c.at || m.stopping || now.Mono-c.at > int64(linkWait)
}

// receiver returns the process that can count the hits of a partition now. told is its owner by
// another node's word, or empty.
func receiver(s *event.Situation, leased func(id string) bool, partition int, told string) (event.Process, bool) {
	owner := s.Table.Owner(partition)
	if owner == nil {
		return event.Process{}, false
	}
	if s.Self.Is(owner) && !s.Replaced {
		return s.Self, s.Leased
	}
	if i := slices.IndexFunc(s.Alive, func(p event.Process) bool { return p.ID == told }); i >= 0 {
		return s.Alive[i], true
	}
	counts := func(m *ring.Member) bool { return !s.Self.Is(m) && s.Reaches(m) && leased(m.ID) }
	// The table of a node that was replaced is old. The replica has probably taken the partition over, and
	// any member with a lease knows the new owner.
	members, replica := s.Table.Members, int(max(s.Table.Rows[partition].Replica, 0))
	for i := 0; s.Replaced && !counts(owner) && i < len(members); i++ {
		owner = &members[(replica+i)%len(members)]
	}
	return event.Process{ID: owner.ID, Boot: owner.Boot}, counts(owner)
}

// countOwn counts a chunk in this node's store, and further hits of its partition.
func (m *Machine) countOwn(now event.Time, s *event.Situation, c *closed) {
	for c.chunk != nil && m.count(now, s.Self, now.Now, c.chunk) {
		m.stats.Delivered++
		c.chunk = m.close(now, c.chunk.Partition, true)
	}
}

// count reports whether a chunk is counted, now or earlier. A malformed one is dropped and counts as
// that: sent again for ever, it would hold back the later hits of its partition.
func (m *Machine) count(now event.Time, from event.Process, sent int64, c *bucket.Chunk) bool {
	dropped, err := m.store.Heal(now.Now, from.String(), sent, c)
	m.stats.Dropped += uint64(dropped)
	switch {
	case errors.Is(err, bucket.ErrMalformed):
		m.stats.Malformed++
		return true
	case errors.Is(err, bucket.ErrCounted):
		m.stats.Ignored++
		return true
	case errors.Is(err, bucket.ErrNoRoom):
		m.stats.NoRoom++
	}
	return err == nil
}

// An arrival is a message that named its sender's time.
type arrival struct {
	from event.Process
	sent int64 // by the sender's decision time
	at   event.Time
}

// after returns how much longer a message was on its way than another one of its sender, in nanoseconds.
// Decision time may jump ahead at this node, or pass more slowly at both: neither is a delay.
func (a arrival) after(o arrival) int64 {
	return min(a.at.Mono-o.at.Mono, a.at.Now-o.at.Now) - (a.sent - o.sent)
}

// arrivalTime is for how long an arrival is compared with later ones. Clocks may be set.
const arrivalTime = 5 * time.Second

// Heard notes a message that a process sent at a decision time of its own, and that arrived at a moment.
// It returns how much longer that took than the quickest recent message of the process.
//
// The hits of a delivery have aged by that time. Otherwise a log would deny for as much longer as the network
// was slow. The caller passes the answers to pings, since all deliveries over a bad link may be slow.
func (m *Machine) Heard(at event.Time, from event.Process, sent int64) time.Duration {
	if sent != limit.Clamp(sent) {
		return 0
	}
	m.quickest = slices.DeleteFunc(m.quickest, func(a arrival) bool { return at.Mono-a.at.Mono > int64(arrivalTime) })
	this := arrival{from, sent, at}
	switch i := slices.IndexFunc(m.quickest, func(a arrival) bool { return a.from == from }); {
	case i < 0:
		m.quickest = append(m.quickest, this)
	case this.after(m.quickest[i]) <= 0:
		m.quickest[i] = this
	default:
		return min(time.Duration(this.after(m.quickest[i])), arrivalTime)
	}
	return 0
}

// Received counts the chunks of another node and returns the answer, nil if there is nothing to say.
// The caller has checked that their partitions exist.
func (m *Machine) Received(now event.Time, s *event.Situation, from event.Process, d *Delivery) *Delivered {
	if !s.Leased { // its table may be old, too
		return nil
	}
	var results []Result
	sent := d.Sent + int64(m.Heard(now, from, d.Sent))
	for _, c := range d.Chunks {
		switch owner := s.Table.Owner(c.Partition); {
		case owner == nil:
		case !s.Self.Is(owner):
			results = append(results, Result{Partition: c.Partition, Number: c.Number, Owner: owner.ID})
		case m.count(now, from, sent, c):
			results = append(results, Result{Partition: c.Partition, Number: c.Number})
		}
	}
	if results == nil {
		return nil
	}
	return &Delivered{Results: results}
}

// Acknowledged takes an answer. Results that are not from the latest receiver of their chunk change
// nothing.
func (m *Machine) Acknowledged(from event.Process, d *Delivered) {
	for _, r := range d.Results {
		i, found := m.find(r.Partition)
		switch {
		case !found || m.open[i].chunk.Number != r.Number || m.open[i].to != from:
			m.stats.Ignored++
		case r.Owner != "":
			m.open[i].told = r.Owner
		default:
			m.stats.Delivered++
			m.open = slices.Delete(m.open, i, i+1)
		}
	}
}
