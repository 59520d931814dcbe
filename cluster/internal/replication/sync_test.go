package replication_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/ring"
)

// flush charges keys and returns the one flush that carries them.
func (l *link) flush(keys uint64) *replication.Flush {
	l.charge(partition, keys)
	l.now.Mono += int64(100 * time.Millisecond)
	return l.owner.machine.Flushes(l.now)[0].Flush
}

// deliver gives a flush to the replica, and its acknowledgement to the owner.
func (l *link) deliver(f *replication.Flush) *replication.Ack {
	ack := l.replica.machine.Received(l.now, l.owner.self, f)
	l.owner.machine.Acked(l.now, l.replica.self, ack)
	return ack
}

// cut stops the partition for a hand-over and returns its last flush.
func (l *link) cut() *replication.Flush {
	return l.owner.machine.HandOver(l.now, []replication.RowAt{{Partition: partition}})[0].Flush
}

// assign tells one side of a new owner and replica of the partition.
func (l *link) assign(s side, epoch ring.Epoch, owner, replica int16) {
	next := *l.table
	next.Rows[partition] = ring.Row{Owner: owner, Replica: replica, Target: ring.None, Since: epoch, Epoch: epoch}
	s.machine.Apply(l.now, &next)
}

// A copy is in sync unless its owner answered pings for a second without sending. That holds for a copy
// that was kept after a hand-over too.
func TestReplicaJudgesItsCopy(t *testing.T) {
	for _, kept := range []bool{false, true} {
		for quiet, cold := range map[time.Duration]uint64{999 * time.Millisecond: 0, time.Second: 1} {
			l := newLink(0, 1<<20)
			l.run(2, true)
			survivor, dead, place := l.replica, l.owner, int16(1)
			if kept {
				l.deliver(l.cut())
				l.assign(l.owner, 2, 1, 0)
				survivor, dead, place = l.owner, l.replica, 0
			}
			l.now.Mono += int64(quiet)
			survivor.machine.Heard(l.now, dead.self)
			l.now.Mono += int64(5 * time.Second)
			l.assign(survivor, 3, place, ring.None)
			if got := survivor.machine.Stats(); got.Cold != cold || got.Warm != 1-cold {
				t.Errorf("kept %v, no flush for %v: %+v, want %d cold", kept, quiet, got, cold)
			}
		}
	}
}

func TestOldCopiesStartCold(t *testing.T) {
	for name, age := range map[string]func(*link){
		"a new session has not come to the row": func(l *link) {
			l.run(3, false)
			l.replica.machine.Received(l.now, l.owner.self, &replication.Flush{Session: math.MaxUint64, Number: 1})
		},
		"a cut was taken back": func(l *link) {
			l.replica.machine.Received(l.now, l.owner.self, l.cut())
			l.run(3, false)
			l.replica.machine.Heard(l.now, l.owner.self)
		},
	} {
		l := newLink(0, 1<<20)
		l.run(2, true)
		age(l)
		l.assign(l.replica, 2, 1, ring.None)
		if got := l.replica.machine.Stats(); got.Cold != 1 {
			t.Errorf("%s: %+v, want the row cold", name, got)
		}
	}
}

func TestRepeatedMessagesAreIgnored(t *testing.T) {
	l := newLink(0, 1<<20)
	l.run(1, true)
	owner, replica := l.owner.machine, l.replica.machine
	first, second := l.flush(1), l.flush(1)
	ack := l.deliver(first)
	owner.Acked(l.now, l.replica.self, ack) // while a flush is open
	owner.Acked(l.now, l.replica.self, l.deliver(second))
	owner.Acked(l.now, l.replica.self, &replication.Ack{Session: ack.Session - 1, Gap: true})
	other := l.replica.self
	other.Boot++
	owner.Acked(l.now, other, &replication.Ack{Session: ack.Session, Gap: true})
	if got := owner.Stats(); got.AcksIgnored != 4 || got.FillsRefused != 0 {
		t.Errorf("%+v, want 4 acknowledgements ignored and nothing sent anew", got)
	}
	for i, f := range []*replication.Flush{first, second, {Session: first.Session - 1, Number: second.Number + 1}} {
		if ack := replica.Received(l.now, l.owner.self, f); ack != nil || replica.Stats().FlushesIgnored != uint64(i+1) {
			t.Errorf("flush %d: answer %+v, %+v; want it ignored", i, ack, replica.Stats())
		}
	}
}

func TestGapFillsTheRowAnew(t *testing.T) {
	l := newLink(0, 1<<20)
	l.run(1, true)
	l.flush(10) // is lost
	ack := l.deliver(l.flush(1))
	if got, _ := l.replica.store.Digest(partition, l.now.Now); !ack.Gap || got != 0 {
		t.Errorf("answer %+v and %d buckets, want a gap and none", ack, got)
	}
	l.run(1, true)
	if got, _ := l.replica.store.Digest(partition, l.now.Now); got != 10 {
		t.Errorf("the replica has %d buckets, want 10", got)
	}
}

func TestWrongDigestTakesTheCutBack(t *testing.T) {
	l := newLink(0, 1<<20)
	l.deliver(l.flush(10))
	f := l.flush(1)
	f.Frames = nil // the replica has all buckets, and lacks one hit
	l.deliver(f)
	l.deliver(l.cut())
	if m := l.owner.machine; len(m.Moves(l.now)) != 0 || m.Stopped() != 0 || l.replica.machine.Counts().Filling != 1 {
		t.Fatalf("owner %+v, replica %+v; want the row served and filled anew", m.Counts(), l.replica.machine.Counts())
	}
	l.run(1, true)
	l.deliver(l.cut())
	if got := l.owner.machine.Moves(l.now); len(got) != 1 {
		t.Errorf("after the fill the owner asks for %+v, want the hand-over", got)
	}
}

// An owner of v0.11.0 may still have a sliding window as two windows. Its digest covers those, and the replica keeps a log.
func TestTwoWindowsDoNotStopAHandOver(t *testing.T) {
	l := newLink(0, 1<<20)
	l.run(1, true)
	f := l.cut()
	last := &f.Frames[len(f.Frames)-1]
	rule := bucket.AppendRule(nil, &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 1000, Period: time.Hour}})
	const sectionFormat, ruleFollows = 1, 1
	head := binary.LittleEndian.AppendUint64([]byte{sectionFormat}, uint64(last.Header.Time))
	name, fiveHitsNow := bytes.Repeat([]byte{7}, 16), []byte{0, 0, 0, 2 * 5, 0}
	section := slices.Concat(head, []byte{ruleFollows, byte(len(rule))}, rule, name, fiveHitsNow)
	last.Entries = append(binary.LittleEndian.AppendUint32(last.Entries, uint32(len(section))), section...)
	last.Buckets, last.Digest = last.Buckets+1, last.Digest+1
	l.deliver(f)
	if got := l.owner.machine.Moves(l.now); len(got) != 1 {
		t.Errorf("the owner asks for %+v, want the hand-over", got)
	}
	l.assign(l.replica, 2, 1, 0)
	if l.replica.store.Converted(partition) {
		t.Error("the new owner would accept any digest when it is a replica again")
	}
}

// share gives both sides 40 rows, and returns them.
func (l *link) share() []replication.RowAt {
	table := *l.table
	named := make([]replication.RowAt, 40)
	for p := range named {
		table.Rows[p], named[p].Partition = table.Rows[partition], p
	}
	l.owner.machine.Apply(l.now, &table)
	l.replica.machine.Apply(l.now, &table)
	return named
}

func TestFewerLargeRowsAreStoppedAtOnce(t *testing.T) {
	l := newLink(0, 1<<30)
	named := l.share()
	l.charge(0, 40_000)
	l.charge(1, 40_000)
	l.run(1, true)
	l.owner.machine.HandOver(l.now, named)
	if got := l.owner.machine.Stopped(); got != 2 {
		t.Errorf("%d rows are stopped, want the two large ones", got)
	}
}

func TestHandOversAndFlushesAreBounded(t *testing.T) {
	l := newLink(0, 1<<30)
	named := l.share()
	for _, send := range []func() []replication.Send{
		func() []replication.Send { return l.owner.machine.Flushes(l.now) },
		func() []replication.Send { return l.owner.machine.HandOver(l.now, named) },
	} {
		l.run(1, true)
		l.charge(0, 12_000)
		l.charge(1, 6_000)
		l.now.Mono += int64(time.Second / 2)
		sends := send()
		for _, s := range sends {
			size := 0
			for _, f := range s.Flush.Frames {
				size += len(f.Entries)
			}
			if l.deliver(s.Flush); size > 256<<10 {
				t.Errorf("a flush of %d bytes, want 256 KiB at most", size)
			}
		}
		if len(sends) < 2 {
			t.Errorf("%d flushes, want several", len(sends))
		}
	}
	l.owner.machine.HandOver(l.now, named)
	if got := l.owner.machine.Stopped(); got != 32 {
		t.Errorf("%d rows are stopped, want 32", got)
	}
}

// Else the replica would take the partition for cold after a crash of the owner.
func TestReplicaLearnsOfAReplay(t *testing.T) {
	l := newLink(0, 1<<20)
	l.owner.store.SetHeader(partition, bucket.Header{ColdSince: l.now.Now})
	l.run(2, true)
	if _, err := l.owner.store.Replay(l.now.Now, partition, bucket.NewStore(bucket.Config{})); err != nil {
		t.Fatal(err)
	}
	l.run(1, true)
	if h := l.replica.store.Header(l.now.Now, partition); !h.Replayed {
		t.Errorf("the replica's header is %+v, want it replayed", h)
	}
}

func TestOnlyCountsThatMayBeLostAreAbandoned(t *testing.T) {
	const none = ring.None
	for name, tt := range map[string]struct {
		row            ring.Row
		state          ring.MemberState // of the replica
		owner, replica bool
	}{
		"the replica is replaced":   {row: ring.Row{Owner: 0, Replica: 2, Target: none}, state: ring.Up},
		"the replica is given up":   {row: ring.Row{Owner: 0, Replica: 2, Target: none}, state: ring.Silent, replica: true},
		"the replica takes over":    {row: ring.Row{Owner: 1, Replica: none, Target: none, Since: 2}, state: ring.Up, owner: true},
		"a third member takes over": {row: ring.Row{Owner: 2, Replica: none, Target: none, Since: 2}, state: ring.Up, owner: true, replica: true},
	} {
		l := newLink(0, 1<<20)
		l.run(2, true)
		next := *l.table
		next.Members, next.Rows[partition] = []ring.Member{{ID: "a"}, {ID: "b", State: tt.state}, {ID: "c"}}, tt.row
		owner := slices.Collect(l.owner.machine.Abandoned(l.now, &next))
		replica := slices.Collect(l.replica.machine.Abandoned(l.now, &next))
		if (len(owner) == 1) != tt.owner || (len(replica) == 1) != tt.replica {
			t.Errorf("%s: the owner abandons %v and the replica %v, want %v and %v", name, owner, replica, tt.owner, tt.replica)
		} else if tt.owner && tt.replica && replica[0].AsOf >= owner[0].AsOf {
			t.Errorf("%s: the replica's copy %v is not older than the owner's %v", name, replica, owner)
		}
	}
}

// A flush that has just arrived may have been on a lossy link for seconds.
func TestReplicaIsBehindUnlessItsOwnerHasCrashed(t *testing.T) {
	for name, tt := range map[string]struct {
		silence         time.Duration
		restarted, want bool
	}{
		"the owner still sends":   {silence: 0, want: true},
		"its link has stalled":    {silence: 3 * time.Second, want: true},
		"it has crashed":          {silence: 4500 * time.Millisecond},
		"it has started again":    {silence: time.Second, restarted: true},
		"its link failed earlier": {silence: 7 * time.Second, want: true},
	} {
		l := newLink(0, 1<<20)
		l.run(2, true)
		l.deliver(l.flush(1))
		l.now.Mono += int64(tt.silence)
		next := *l.table
		next.Members = slices.Clone(next.Members)
		next.Rows[partition] = ring.Row{Owner: 1, Replica: ring.None, Target: ring.None, Since: 2}
		if tt.restarted {
			next.Members[0].Boot++
		}
		if got := slices.Collect(l.replica.machine.Behind(l.now, &next)); (len(got) == 1) != tt.want {
			t.Errorf("%s: got %v, want behind: %v", name, got, tt.want)
		}
	}
}
