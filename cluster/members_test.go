package cluster

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/ring"
)

// A waitContext calls waits whenever its user begins to wait.
type waitContext struct {
	context.Context
	waits func()
}

func (c waitContext) Done() <-chan struct{} {
	c.waits()
	return c.Context.Done()
}

func TestDrainOfASilentMember(t *testing.T) { bubble.Run(t, testDrainOfASilentMember) }

func testDrainOfASilentMember(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	next := tableOf(2, members, func(int) int { return 0 })
	next.Members[1].State = ring.Silent
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, meanwhile := members[0].mark(waitContext{ctx, sync.OnceFunc(func() { members[0].TableApplied(next) })}, "n2", 0, true)
	_, before := members[1].Drain(ctx, "n2", false)
	for when, err := range map[string]error{"during": statusOf(meanwhile), "before": before} {
		if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "weir cluster remove") {
			t.Errorf("silent %s the request: %v, want a refusal with the remedy", when, err)
		}
	}
}

// A node whose drain runs out of time says how many rows are left.
func TestLeaveSaysWhatIsLeft(t *testing.T) { bubble.Run(t, testLeaveSaysWhatIsLeft) }

func testLeaveSaysWhatIsLeft(t *testing.T) {
	members := startMembers(t, 2)
	table := tableOf(1, members, func(p int) int { return min(p/7, 1) })
	table.Members[0].State = ring.Leaving
	routeBy(t, members, table)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := members[0].Leave(ctx); err == nil || !strings.Contains(err.Error(), "7 rows are still assigned") {
		t.Errorf("%v, want 7 rows left", err)
	}
}

func TestDrainedLeaderHandsItsLeadOn(t *testing.T) { bubble.Run(t, testDrainedLeaderHandsItsLeadOn) }

func testDrainedLeaderHandsItsLeadOn(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := members[0].mark(ctx, "n1", 0, true)
	if got := members[0].transfers.Load(); got != 1 || status.Code(err) != codes.Unavailable {
		t.Errorf("%d transfers, %v; want one, and a retry at the next leader", got, err)
	}
}

// A deposedLog is the log of a node that notices at a certain time that its cluster has no leader.
type deposedLog struct {
	quietLog
	notices time.Time
}

func (deposedLog) Leading() bool { return false }

func (l deposedLog) Leader() (id, addr string) {
	if time.Now().Before(l.notices) {
		return "n1", ""
	}
	return "", ""
}

func (deposedLog) NoLeader(context.Context) error {
	time.Sleep(300 * time.Millisecond) // it asks which voters answer
	return errors.New("no leader")
}

func TestDrainWithoutAQuorumFailsInTime(t *testing.T) {
	for name, c := range map[string]struct{ notices, least, most time.Duration }{
		"at the former leader":           {notices: 250 * time.Millisecond, most: 2 * time.Second}, // the longest times of policystore
		"at a follower":                  {notices: 1500 * time.Millisecond, most: 2 * time.Second},
		"a later election is waited for": {notices: 5 * time.Second, least: 6 * time.Second, most: 7 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			log := deposedLog{notices: began.Add(c.notices)}
			n := &Node{cfg: Config{Log: log, Proposer: log}}
			_, err := n.Drain(t.Context(), "n2", false)
			if took := time.Since(began); status.Code(err) != codes.Unavailable || took < c.least || took > c.most {
				t.Errorf("%s: after %v: %v; want UNAVAILABLE after %v to %v", name, took, err, c.least, c.most)
			}
		})
	}
}

// A hangingLog is a deposedLog that goes on accepting requests as the leader, and commits none. A request
// then hangs like a call to a leader that is cut off, but needs no socket.
type hangingLog struct{ deposedLog }

func (hangingLog) Leading() bool { return true }

func TestDrainThatHangsAtTheLeaderFailsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, table := time.Now(), ring.Empty(1)
		table.Members = []ring.Member{{ID: "n1", Boot: 1, State: ring.Up}, {ID: "n2", Boot: 1, State: ring.Up}}
		log := hangingLog{deposedLog{notices: began.Add(1500 * time.Millisecond)}}
		n, err := New(Config{Self: table.Members[0], Store: bucket.NewStore(bucket.Config{}), Clock: clock.NewSystem(), Log: log, Founder: log, Proposer: log})
		if err != nil {
			t.Fatal(err)
		}
		n.TableApplied(table)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, err = n.Drain(ctx, "n2", false)
		if took := time.Since(began); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "no leader") || took > 2*time.Second {
			t.Errorf("after %v: %v; want UNAVAILABLE for lack of a leader within 2s", took, err)
		}
	})
}
