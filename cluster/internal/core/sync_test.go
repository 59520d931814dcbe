package core

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/ring"
)

// A peer counts as alive for a while after its last answer. Its replica must judge by the answer.
func TestReplicaIsJudgedByTheLastAnswerOfItsOwner(t *testing.T) {
	for lastAnswer, cold := range map[time.Duration]uint64{200 * time.Millisecond: 0, 1200 * time.Millisecond: 1} {
		store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
		n := New(nodeA, event.Defaults(), store, overlay.New(store, 1<<20))
		table := ring.Empty(1)
		table.Members = []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b", Boot: 1, State: ring.Up}}
		table.Rows[0] = ring.Row{Owner: 1, Replica: 0, Target: ring.None, Epoch: 1}
		n.Step(event.Time{}, Table{table})
		n.Step(afterRenewal(0), Received{nodeB, &replication.Flush{Session: 1, Number: 1, Frames: []replication.Frame{{Begin: true, Filled: true}}}})

		pinged := afterRenewal(lastAnswer)
		n.Step(afterRenewal(1400*time.Millisecond), Tick{
			Alive: []event.Process{nodeB}, Observed: Observed{Clocks: []skew.Sample{{Of: nodeB, Sent: pinged, Received: pinged}}},
		})
		next := *table
		next.Epoch, next.Rows[0] = 2, ring.Row{Owner: 0, Replica: ring.None, Target: ring.None, Since: 2, Epoch: 2}
		n.Step(afterRenewal(6*time.Second), Table{&next})
		if got := n.rows.Stats(); got.Cold != cold || got.Warm != 1-cold {
			t.Errorf("last answer %v after the last flush: %+v, want %d cold", lastAnswer, got, cold)
		}
	}
}
