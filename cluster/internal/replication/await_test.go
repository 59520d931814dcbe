package replication_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/ring"
)

// Takes, passes, deliveries and losses of flushes come in random order. The log soon is so long that passes skip it.
func TestAConfirmedTakeIsAtTheReplica(t *testing.T) {
	const most = 10_000
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingLog, Count: most, Period: time.Hour}, Version: 1}
	charges := []bucket.Charge{{Hash: bucket.Hash{Lo: partition}, Rule: rule, Hits: 1}}
	l, random := newLink(0, 1<<30), rand.New(rand.NewPCG(1, 2))
	var underWay []replication.Send
	var status [1]bucket.Status
	var taken, confirmed, missed int64
	for range 3000 {
		passed := int64(1+random.IntN(5)) * int64(time.Millisecond)
		l.now.Mono, l.now.Now = l.now.Mono+passed, l.now.Now+passed
		switch step := random.IntN(100); {
		case step < 40:
			l.owner.store.Take(l.now.Now, charges, status[:])
			taken++
			want := taken
			underWay = append(underWay, l.owner.machine.Await(l.now, []int{partition}, func(copied bool) {
				if !copied {
					missed++
					return
				}
				confirmed++
				l.replica.store.Base(&status[0], l.now.Now, &charges[0], 0)
				if got := most - status[0].Remaining; got < want {
					t.Fatalf("take %d is confirmed, and the replica has %d", want, got)
				}
			})...)
		case len(underWay) == 0:
		case step == 40:
			underWay = underWay[1:]
		default:
			if ack := l.replica.machine.Received(l.now, l.owner.self, underWay[0].Flush); ack != nil {
				l.owner.machine.Acked(l.now, l.replica.self, ack)
			}
			underWay = underWay[1:]
		}
		underWay = append(underWay, l.owner.machine.Flushes(l.now)...)
	}
	l.run(60, true)
	if confirmed+missed != taken || confirmed < taken/2 || missed == 0 {
		t.Errorf("of %d takes, %d were confirmed and %d missed; want an end for each, and most confirmed", taken, confirmed, missed)
	}
}

// The table may make a filled target the replica at any time, so a confirmed take must be there too.
func TestAConfirmedTakeIsAtAFilledTarget(t *testing.T) {
	l := newLink(0, 1<<20)
	target := side{self: event.Process{ID: "c"}, store: bucket.NewStore(bucket.Config{Memory: 1 << 20})}
	target.machine = replication.New(target.self, new(event.Defaults()), target.store)
	moving := *l.table
	moving.Members = []ring.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	moving.Rows[partition].Target = 2
	receivers := map[string]*side{"b": &l.replica, "c": &target}
	for _, s := range []*side{&l.owner, &l.replica, &target} {
		s.machine.Apply(l.now, &moving)
	}
	deliver := func(sends []replication.Send, to ...string) {
		for _, s := range sends {
			if slices.Contains(to, s.To.ID) {
				l.owner.machine.Acked(l.now, s.To, receivers[s.To.ID].machine.Received(l.now, l.owner.self, s.Flush))
			}
		}
	}
	for range 10 {
		l.now.Mono, l.now.Now = l.now.Mono+int64(time.Second/2), l.now.Now+int64(time.Second/2)
		l.owner.machine.Heard(l.now, l.replica.self)
		l.owner.machine.Heard(l.now, target.self)
		deliver(l.owner.machine.Flushes(l.now), "b", "c")
	}

	l.charge(partition, 1)
	confirmed := false
	sends := l.owner.machine.Await(l.now, []int{partition}, func(copied bool) { confirmed = copied })
	deliver(sends, "b")
	if confirmed {
		t.Error("the take is confirmed before the target has it")
	}
	deliver(sends, "c")
	if got := target.store.Live(partition); !confirmed || got != 1 {
		t.Errorf("confirmed is %t and the target has %d buckets, want true and 1", confirmed, got)
	}
}
