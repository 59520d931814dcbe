package replication_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/replication"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

// partition is the one whose buckets move.
const partition = 7

var limits = []bucket.Limit{
	{Algorithm: bucket.TokenBucket, Count: 3, Period: time.Second, Burst: 10},
	{Algorithm: bucket.LeakyBucket, Count: 2, Period: time.Second, Burst: 6, MaxWait: 2 * time.Second},
	{Algorithm: bucket.FixedWindow, Count: 12, Period: 10 * time.Second},
	{Algorithm: bucket.SlidingWindow, Count: 9, Period: 7 * time.Second},
	{Algorithm: bucket.SlidingLog, Count: 8, Period: 5 * time.Second},
	{Algorithm: bucket.Concurrency, Count: 7, TTL: 20 * time.Second},
}

// A side is one process.
type side struct {
	self    event.Process
	machine *replication.Machine
	store   *bucket.Store
}

// A pair is two processes that share a partition, and a store whose buckets never move: it says
// what every verdict must be.
type pair struct {
	t       *rapid.T
	timings event.Timings
	now     event.Time
	table   *ring.Table
	sides   [2]*side // by their place in the table
	twin    *bucket.Store
	rules   []*bucket.Rule
	keys    []bucket.Hash
	held    []permits
	boots   uint64
}

// permits are what one charge took, as the owner and the twin name it.
type permits struct {
	charge       bucket.Charge
	owner, still bucket.Receipt
}

func newPair(t *rapid.T) *pair {
	p := &pair{t: t, timings: event.Defaults(), table: ring.Empty(0), twin: bucket.NewStore(bucket.Config{Memory: 1 << 20, Seed: 1})}
	p.now = event.Time{Mono: int64(time.Minute), Wall: int64(1e18), Now: int64(1e18)}
	for i, l := range limits {
		p.rules = append(p.rules, &bucket.Rule{Limit: l, Hash: bucket.Hash{Hi: uint64(i+1) << 40, Lo: uint64(i + 1)}, Version: 1, FailMode: bucket.FailLocal})
	}
	for hi := uint64(0); len(p.keys) < 3; hi += 0x9e3779b97f4a7c15 {
		if h := (bucket.Hash{Hi: hi, Lo: hi + 1}); h.Partition() == partition {
			p.keys = append(p.keys, h)
		}
	}
	p.start(0)
	p.start(1)
	p.change(&ring.Change{Members: p.members(), Rows: []ring.RowChange{{Partition: partition, Owner: 0, Replica: 1, Target: ring.None}}})
	return p
}

// start begins a process of a node, the first or the next one. It has applied no table.
func (p *pair) start(place int) {
	p.boots++
	s := &side{self: event.Process{ID: string(rune('a' + place)), Boot: ring.Boot(p.boots)}, store: bucket.NewStore(bucket.Config{Memory: 1 << 20, Seed: p.boots})}
	s.machine = replication.New(s.self, &p.timings, s.store)
	p.sides[place] = s
}

func (p *pair) members() []ring.Member {
	var list []ring.Member
	for _, s := range p.sides {
		list = append(list, ring.Member{ID: s.self.ID, Boot: s.self.Boot, State: ring.Up})
	}
	return list
}

// change changes the table at both processes.
func (p *pair) change(c *ring.Change) {
	c.MembersEpoch = p.table.MembersEpoch
	for i := range c.Rows {
		c.Rows[i].From = p.table.Rows[c.Rows[i].Partition].Epoch
	}
	next, changed, err := p.table.Apply(p.table.Epoch+1, c)
	if err != nil || changed != len(c.Rows) {
		p.t.Fatalf("change %+v: %d rows changed, %v", c, changed, err)
	}
	p.table = next
	first := rapid.IntRange(0, 1).Draw(p.t, "first to apply")
	p.sides[first].machine.Apply(p.now, next)
	p.sides[1-first].machine.Apply(p.now, next)
}

func (p *pair) owner() int { return int(p.table.Rows[partition].Owner) }

func (p *pair) pass(d time.Duration) {
	p.now.Mono += int64(d)
	p.now.Wall += int64(d)
	p.now.Now += int64(d)
}

// deliver hands flushes to the replica and its answers back.
func (p *pair) deliver(from int, sends []replication.Send) {
	for _, s := range sends {
		to := p.sides[1-from]
		if s.To != to.self {
			continue // for a process that has ended
		}
		if ack := to.machine.Received(p.now, p.sides[from].self, s.Flush); ack != nil {
			p.sides[from].machine.Acked(p.now, to.self, ack)
		}
	}
}

// flush lets time pass in which everything reaches the replica.
func (p *pair) flush() {
	for range 8 {
		p.pass(p.timings.Flush)
		for i, s := range p.sides {
			s.machine.Heard(p.now, p.sides[1-i].self)
			p.deliver(i, s.machine.Flushes(p.now))
		}
	}
}

// handOver moves the partition to its replica, as the leader would have it.
func (p *pair) handOver() {
	p.flush()
	from := p.owner()
	m := p.sides[from].machine
	p.deliver(from, m.HandOver(p.now, []replication.RowAt{{Partition: partition, Epoch: p.table.Rows[partition].Epoch}}))
	status := make([]bucket.Status, 1)
	if _, in := p.sides[from].store.Take(p.now.Now, []bucket.Charge{{Hash: p.keys[0], Rule: p.rules[0], Hits: 1}}, status); in != bucket.Cut {
		p.t.Fatalf("a partition that is handed over is %v at its owner", in)
	}
	moves := m.Moves(p.now)
	if len(moves) != 1 || moves[0].Owner != p.sides[1-from].self || moves[0].Replica != p.sides[from].self {
		p.t.Fatalf("the owner asks for %+v", moves)
	}
	p.change(&ring.Change{Rows: []ring.RowChange{{Partition: partition, Owner: int16(1 - from), Replica: int16(from), Target: ring.None}}})
}

// crash ends the owner's process after its last changes have reached the replica, which takes over.
// The next process of the node becomes the replica.
func (p *pair) crash() {
	p.flush()
	dead := p.owner()
	p.pass(p.timings.Wait)
	p.start(dead)
	p.change(&ring.Change{Members: p.members(), Rows: []ring.RowChange{{Partition: partition, Owner: int16(1 - dead), Replica: int16(dead), Target: ring.None}}})
}

// charge has the owner and the twin decide the same, and compares.
func (p *pair) charge() {
	c := []bucket.Charge{{
		Hash: rapid.SampledFrom(p.keys).Draw(p.t, "key"), Rule: rapid.SampledFrom(p.rules).Draw(p.t, "rule"),
		Hits: rapid.Int64Range(0, 5).Draw(p.t, "hits"),
	}}
	if c[0].Rule.Limit.Algorithm != bucket.Concurrency { // debt and refunds move too
		c[0].Intent = rapid.SampledFrom([]bucket.Intent{bucket.Ask, bucket.Ask, bucket.Report, bucket.Return}).Draw(p.t, "intent")
	}
	var got, want [1]bucket.Status
	allowed, in := p.sides[p.owner()].store.Take(p.now.Now, c, got[:])
	if in != bucket.Serving {
		p.t.Fatalf("the partition is %v at its owner", in)
	}
	should, _ := p.twin.Take(p.now.Now, c, want[:])
	if c[0].Rule.Limit.Algorithm == bucket.Concurrency && should {
		p.held = append(p.held, permits{c[0], got[0].Receipt, want[0].Receipt})
	}
	got[0].Receipt, want[0].Receipt = 0, 0
	if allowed != should || got != want {
		p.t.Fatalf("%v of %d hits: got %v %+v, want %v %+v", c[0].Rule.Limit.Algorithm, c[0].Hits, allowed, got[0], should, want[0])
	}
}

// release gives permits back, wherever they were taken.
func (p *pair) release() {
	if len(p.held) == 0 {
		return
	}
	i := rapid.IntRange(0, len(p.held)-1).Draw(p.t, "permits")
	h := &p.held[i]
	got, _ := p.sides[p.owner()].store.Release(p.now.Now, &h.charge, h.owner)
	if want, _ := p.twin.Release(p.now.Now, &h.charge, h.still); got != want {
		p.t.Fatalf("%d permits released, want %d", got, want)
	}
}

// After any sequence of charges, hand-overs and crashes, the owner of a partition answers like a store
// whose buckets never moved. Package bucket holds such a store to the exact model of each algorithm.
func TestMovesChangeNoVerdict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		steps := map[string]func(*rapid.T){
			"charge":    func(*rapid.T) { p.charge() },
			"again":     func(*rapid.T) { p.charge() },
			"release":   func(*rapid.T) { p.release() },
			"wait":      func(t *rapid.T) { p.pass(time.Duration(rapid.Int64Range(0, int64(3*time.Second)).Draw(t, "wait"))) },
			"flush":     func(*rapid.T) { p.flush() },
			"hand over": func(*rapid.T) { p.handOver() },
			"crash":     func(*rapid.T) { p.crash() },
		}
		t.Repeat(steps)
		if s := p.sides[p.owner()].machine.Stats(); s.Cold != 0 {
			t.Fatalf("a replica in sync took over without its counts: %+v", s)
		}
	})
}

// A flush that no correct sender would send changes no copy: it is refused or ignored.
func TestUnexpectedFlushesChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		for range 10 {
			p.charge()
		}
		p.flush()
		owner, replica := p.sides[p.owner()], p.sides[1-p.owner()]
		header := replica.store.Header(p.now.Now, partition)
		buckets, sum := replica.store.Digest(partition, header.Time)
		row := &p.table.Rows[partition]
		f := replication.Frame{Partition: partition, Owner: row.Since, Receiver: row.ReplicaSince, Begin: true, Filled: true, Header: header}
		from := owner.self
		switch kind := rapid.IntRange(0, 4).Draw(t, "kind"); kind {
		case 0:
			f.Owner++ // of another stay of the owner
		case 1:
			f.Receiver-- // of an earlier stay of the replica
		case 2:
			f.Partition = rapid.SampledFrom([]int{-1, ring.Partitions, partition + 1}).Draw(t, "partition")
		case 3:
			from.Boot++ // another process of the owner
		case 4:
			from.ID = "stranger"
		}
		f.Entries = rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "entries")
		replica.machine.Received(p.now, from, &replication.Flush{Session: 1 << 62, Number: 1, Frames: []replication.Frame{f}})
		if n, s := replica.store.Digest(partition, header.Time); n != buckets || s != sum {
			t.Fatalf("%+v of %v changed the copy: %d buckets, %x, before %d, %x", f, from, n, s, buckets, sum)
		}
	})
}

// Permits that are given back at the new owner, before it has begun to send, are given back at the
// replica too, although nothing is left of them that could be sent.
func TestEmptiedBucketAfterHandOver(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		first := rapid.IntRange(0, len(p.keys)-1).Draw(t, "key")
		c := bucket.Charge{Hash: p.keys[first], Rule: p.rules[5], Hits: 1}
		var status [1]bucket.Status
		p.sides[0].store.Take(p.now.Now, []bucket.Charge{c}, status[:])
		p.handOver()
		if n, _ := p.sides[1].store.Release(p.now.Now, &c, status[0].Receipt); n != 1 {
			t.Fatalf("%d permits released, want 1", n)
		}
		other := bucket.Charge{Hash: p.keys[(first+1)%len(p.keys)], Rule: p.rules[0], Hits: 1} // may get the slot
		p.sides[1].store.Take(p.now.Now, []bucket.Charge{other}, status[:])
		p.handOver() // fails unless both have the same
	})
}
