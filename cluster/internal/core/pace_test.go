package core

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/ring"
)

// The answer to a renewal names the next rows to hand over, so renewals set the pace of a drain.
func TestRenewalFollowsAHandOverSoon(t *testing.T) {
	for _, tt := range []struct {
		named []replication.RowAt
		want  time.Duration
	}{
		{[]replication.RowAt{{Partition: 0}}, 100 * time.Millisecond},
		{nil, 500 * time.Millisecond},
	} {
		n := newOwner()
		n.Step(afterRenewal(0), Received{nodeB, &Renewed{Number: 1, HandOver: tt.named}})
		moved := *n.table
		moved.Epoch, moved.Rows[0] = 2, ring.Row{Epoch: 2, Owner: 1, Since: 2, Replica: 0, ReplicaSince: 2, Target: ring.None}
		renews := func(e Effect) bool {
			s, _ := e.(Send)
			_, ok := s.Message.(*Renew)
			return ok
		}
		got, effects := time.Duration(0), n.Step(afterRenewal(0), Table{&moved})
		for !slices.ContainsFunc(effects, renews) && got < time.Second {
			got += 10 * time.Millisecond
			effects = n.Step(afterRenewal(got), Tick{Raft: ledByB})
		}
		if got != tt.want {
			t.Errorf("hand-over of %v: the next renewal came after %v, want %v", tt.named, got, tt.want)
		}
	}
}

// A plan that comes too early is made once more when its time has come, although the table is the same,
// and not at the steps between.
func TestHeldPlanGoesOutLater(t *testing.T) {
	n, leading := newOwner(), Leadership{Term: 2, Leader: "a", Leading: true, Voters: []string{"a"}}
	n.Step(afterRenewal(0), leading)
	n.Step(afterRenewal(0), Committed{Epoch: 1}) // the table stays, so the same plan is due again
	for _, tt := range []struct {
		after time.Duration
		want  bool
	}{{planEvery / 2, false}, {planEvery - 1, false}, {planEvery, true}} {
		n.lead.moving = -1 // every plan sets it
		proposed := slices.ContainsFunc(n.Step(afterRenewal(tt.after), leading), func(e Effect) bool { _, ok := e.(Propose); return ok })
		if planned := n.Moving() != -1; planned != tt.want || proposed != tt.want {
			t.Errorf("%v after a plan: planned %t and proposed %t, want %t", tt.after, planned, proposed, tt.want)
		}
	}
}
