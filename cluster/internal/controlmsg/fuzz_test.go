package controlmsg

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/replication"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A side is one node of a pair.
type side struct {
	*core.Node
	self  event.Process
	store *bucket.Store
}

// A pair is an owner of two partitions and their replica. The owner has stopped one for a hand-over. It
// has just got the other one from the replica, which keeps its copy.
type pair struct {
	owner, replica side
	table          *ring.Table
	now            event.Time
	flushes        []replication.Send // of the owner, not delivered: the cut, and the beginning of the kept partition
}

// The partitions of a pair.
const stopped, kept = 7, 8

func newSide(id string) side {
	s := side{self: event.Process{ID: id, Boot: 1}, store: bucket.NewStore(bucket.Config{Memory: 1 << 20, Seed: 1})}
	s.Node = core.New(s.self, event.Defaults(), s.store, overlay.New(s.store, 1<<20))
	return s
}

func newPair() *pair {
	p := &pair{owner: newSide("n1"), replica: newSide("n2"), table: ring.Empty(0), now: event.Time{Mono: 1e9, Wall: 1e18, Now: 1e18}}
	p.table.Members = []ring.Member{{ID: "n1", Boot: 1, State: ring.Up}, {ID: "n2", Boot: 1, State: ring.Up}}
	deliver := func(from, to side, sends []replication.Send) {
		for _, s := range sends {
			from.Rows().Acked(p.now, to.self, to.Rows().Received(p.now, from.self, s.Flush))
		}
	}
	p.assign(stopped, 0)
	p.assign(kept, 1)
	p.owner.take(p.now, stopped)
	p.replica.take(p.now, kept)
	p.now.Mono += int64(event.Defaults().Flush)
	deliver(p.owner, p.replica, p.owner.Rows().Flushes(p.now))
	deliver(p.replica, p.owner, p.replica.Rows().Flushes(p.now))
	deliver(p.replica, p.owner, p.handOver(p.replica, kept))
	p.assign(kept, 0)
	p.owner.take(p.now, stopped)
	p.owner.take(p.now, kept)
	p.flushes = p.handOver(p.owner, stopped)
	p.now.Mono += int64(event.Defaults().Flush)
	p.flushes = append(p.flushes, p.owner.Rows().Flushes(p.now)...)
	return p
}

// assign has both nodes apply a table that gives a partition to the member at a place.
func (p *pair) assign(partition int, owner int16) {
	t := *p.table
	t.Epoch++
	t.Rows[partition] = ring.Row{Epoch: t.Epoch, Owner: owner, Since: t.Epoch, Replica: 1 - owner, ReplicaSince: t.Epoch, Target: ring.None}
	p.table = &t
	p.owner.Rows().Apply(p.now, p.table)
	p.replica.Rows().Apply(p.now, p.table)
}

func (p *pair) handOver(s side, partition int) []replication.Send {
	return s.Rows().HandOver(p.now, []replication.RowAt{{Partition: partition, Epoch: p.table.Rows[partition].Epoch}})
}

// take asks for one hit of a partition's key, and returns the state of the partition.
func (s side) take(now event.Time, partition int) bucket.PartitionState {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 9, Period: time.Hour}, Version: 1, FailMode: bucket.FailLocal}
	_, in := s.store.Take(now.Now, []bucket.Charge{{Hash: bucket.Hash{Hi: 7, Lo: uint64(partition)}, Rule: rule, Hits: 1}}, make([]bucket.Status, 1))
	return in
}

// receive steps a node with a message, and returns the acknowledgement that it sends, nil if none.
func (s side) receive(now event.Time, from event.Process, m core.Message) *replication.Ack {
	for _, e := range s.Step(now, core.Received{From: from, Message: m}) {
		if send, ok := e.(core.Send); ok {
			if ack, ok := send.Message.(*replication.Ack); ok {
				return ack
			}
		}
	}
	return nil
}

// A content is what a store has of a partition.
type content struct {
	header  bucket.Header
	offset  time.Duration
	buckets int
	digest  uint64
}

// A state is the roles of a node, and the contents of the partitions from stopped on: those of
// the pair, and one that has no owner.
type state struct {
	counts   replication.Counts
	contents [3]content
}

func (s side) state(now event.Time) state {
	st := state{counts: s.Rows().Counts()}
	for i := range st.contents {
		c, p := &st.contents[i], stopped+i
		c.header, c.offset = s.store.Header(now.Now, p), s.store.Offset(now.Now, p)
		c.buckets, c.digest = s.store.Digest(p, now.Now)
	}
	return st
}

// fromStrangers sends a message from processes that are no members. It must change nothing.
func (p *pair) fromStrangers(t *testing.T, m core.Message) {
	for _, s := range []side{p.owner, p.replica} {
		before := s.state(p.now)
		for _, from := range []event.Process{{ID: "stranger", Boot: 1}, {ID: "n1", Boot: 0}, {ID: "n2", Boot: 0}} {
			if s.receive(p.now, from, m); s.state(p.now) != before {
				t.Fatalf("%+v of %v changed %v from %+v to %+v", m, from, s.self, before, s.state(p.now))
			}
		}
	}
}

// toOwner sends a message of the replica. It may end the hand-over, and must change nothing else.
func (p *pair) toOwner(t *testing.T, m core.Message) {
	before := p.owner.state(p.now)
	p.owner.receive(p.now, p.replica.self, m)
	if after := p.owner.state(p.now); after.contents != before.contents || after.counts.Owned+after.counts.Cut != 2 {
		t.Fatalf("%+v changed the owner from %+v to %+v", m, before, after)
	}
}

// toReplica sends a message of the owner. Only a flush in sequence may change a copy, by a frame with the
// epochs of its row. A hand-over is acknowledged only if the copy has its digest.
func (p *pair) toReplica(t *testing.T, m core.Message) {
	before := p.replica.state(p.now)
	ack := p.replica.receive(p.now, p.owner.self, m)
	after := p.replica.state(p.now)
	if ack == nil || ack.Gap {
		if after != before {
			t.Fatalf("%+v was refused, and changed the replica from %+v to %+v", m, before, after)
		}
		return
	}
	frames := m.(*replication.Flush).Frames
	for i := range after.contents {
		row := &p.table.Rows[stopped+i]
		matches := func(f replication.Frame) bool {
			return f.Partition == stopped+i && row.Owner == 0 && f.Owner == row.Since && f.Receiver == row.ReplicaSince
		}
		if after.contents[i] != before.contents[i] && !slices.ContainsFunc(frames, matches) {
			t.Fatalf("%+v changed partition %d from %+v to %+v", m, stopped+i, before.contents[i], after.contents[i])
		}
		if p.replica.take(p.now, stopped+i) != bucket.Shadow {
			t.Fatalf("after %+v the replica decides for partition %d", m, stopped+i)
		}
	}
	if len(frames) == 1 && len(ack.Complete) > 0 {
		f := &frames[0]
		if buckets, digest := p.replica.store.Digest(f.Partition, f.Header.Time); buckets != f.Buckets || digest != f.Digest {
			t.Fatalf("%+v is acknowledged as complete with %d buckets and digest %x", f, buckets, digest)
		}
	}
}

// FuzzNote sends up to three notes to an owner and to its replica, from each other and from processes that
// are no members. Then the replica takes the partitions over, and decides with whatever it was sent.
func FuzzNote(f *testing.F) {
	add := func(messages ...core.Message) {
		var b [3][]byte
		for i, m := range messages {
			var err error
			if b[i], err = proto.Marshal(Encode(m)); err != nil {
				f.Fatal(err)
			}
		}
		f.Add(b[0], b[1], b[2])
	}
	for _, m := range notes {
		add(m)
	}
	p := newPair()
	cut, begin := p.flushes[0].Flush, p.flushes[1].Flush
	complete, begun := p.replica.receive(p.now, p.owner.self, cut), p.replica.receive(p.now, p.owner.self, begin)
	if len(complete.Complete) != 1 || !begin.Frames[0].Keep || begun.Gap || len(begun.Refused) > 0 || p.replica.Rows().Stats().HandedOver != 1 {
		f.Fatalf("the seeds do not fit the pair: %+v answers %+v, %+v answers %+v", complete, cut, begun, begin)
	}
	changed := func(flush *replication.Flush, change func(*replication.Frame)) *replication.Flush {
		c := &replication.Flush{Session: flush.Session, Number: flush.Number, Frames: slices.Clone(flush.Frames)}
		change(&c.Frames[0])
		return c
	}
	add(cut, begin, cut)
	add(begin, cut, begin)
	add(changed(cut, func(f *replication.Frame) { f.Digest++ }), changed(begin, func(f *replication.Frame) { f.Keep, f.Offset = false, time.Second }))
	add(changed(cut, func(f *replication.Frame) { f.Owner++ }), changed(begin, func(f *replication.Frame) { f.Receiver-- }))
	add(complete, begun, complete)
	add(&replication.Ack{Session: cut.Session, Number: cut.Number, Refused: []replication.Refusal{{Partition: stopped, Owner: 1, Receiver: 1}}}, complete)

	f.Fuzz(func(t *testing.T, first, second, third []byte) {
		p := newPair()
		for _, b := range [][]byte{first, second, third} {
			var note weirv1.Note
			if proto.Unmarshal(b, &note) != nil {
				continue
			}
			if m, err := Decode(&note); err == nil {
				p.fromStrangers(t, m)
				p.toOwner(t, m)
				p.toReplica(t, m)
			}
		}
		for _, partition := range []int{stopped, kept} {
			if p.assign(partition, 1); p.replica.take(p.now, partition) != bucket.Serving {
				t.Errorf("the new owner does not decide for partition %d", partition)
			}
		}
	})
}
