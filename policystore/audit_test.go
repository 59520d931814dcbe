package policystore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

// Notes come with every reset. However many come, few stand in raft's queue before a failover or a change.
func TestAFloodOfNotesDoesNotQueueBeforeAChange(t *testing.T) {
	bubble.Run(t, testAFloodOfNotesDoesNotQueueBeforeAChange)
}

func testAFloodOfNotesDoesNotQueueBeforeAChange(t *testing.T) {
	c, disks := faulty(t)
	n := c.voters(1)[0]
	before := n.AuditHead().Records
	thaw := diskOf(n, *disks).freeze()
	t.Cleanup(thaw)
	var flood sync.WaitGroup
	for range 300 {
		flood.Go(func() {
			if err := n.Note(within(t, 100*time.Millisecond), chain.Record{Action: "keys.reset"}, false); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a note was committed while the disk hung, or the error is wrong: %v", err)
			}
		})
	}
	flood.Wait()
	thaw()
	n.mustApply(change(documentOf("shop", "a")))
	if ahead := n.AuditHead().Records - before - 1; ahead > 2*batch {
		t.Errorf("the change waited for %d notes, want at most %d", ahead, 2*batch)
	}
	if err := n.Note(within(t, long), chain.Record{Action: "keys.reset"}, true); err != nil {
		t.Errorf("a note after the flood: %v", err)
	}
}

// Calls to the leader share a connection with pings and changes, so a follower hands it few notes at a time.
func TestAFollowerForwardsFewNotesAtATime(t *testing.T) {
	bubble.Run(t, testAFollowerForwardsFewNotesAtATime)
}

func testAFollowerForwardsFewNotesAtATime(t *testing.T) {
	follower := newTestCluster(t).voters(2)[1]
	var forwarded atomic.Int32
	hold, release := context.WithCancel(t.Context())
	defer release()
	forward := follower.cfg.Forward
	follower.cfg.Forward = func(ctx context.Context, leader string, entry []byte) ([]byte, error) {
		forwarded.Add(1)
		<-hold.Done()
		return forward(ctx, leader, entry)
	}
	var flood sync.WaitGroup
	for range maxNotes {
		flood.Go(func() {
			if err := follower.Note(within(t, long), chain.Record{Action: "keys.reset"}, true); err != nil {
				t.Error(err)
			}
		})
	}
	eventually(t, "the notes on their way", func() bool { return forwarded.Load() == maxNotes })
	defer time.AfterFunc(time.Second, release).Stop()
	if err := follower.Note(within(t, 20*time.Millisecond), chain.Record{Action: "keys.reset"}, true); !errtest.Contains(err, "more records come") || forwarded.Load() != maxNotes {
		t.Errorf("one more note: %v, with %d on their way, want it to wait behind %d", err, forwarded.Load(), maxNotes)
	}
	release()
	flood.Wait()
}
