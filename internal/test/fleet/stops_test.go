//go:build slow

package fleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	stopsDocument = `domain: stops
policies:
  - {name: plain, key: [plain], partition_mode: balanced, limits: [{algorithm: fixed_window, rate: 60/d}]}
  - {name: strict, key: [strict], partition_mode: strict, limits: [{algorithm: fixed_window, rate: 60/d}]}
  - {name: metered, key: [metered], meter: true, limits: [{algorithm: fixed_window, rate: 1000/d}]}
`
	stopsLimit = 60
	stopsKeys  = 8
)

// A stoppedFleet is a fleet whose nodes were stopped one after the other.
type stoppedFleet struct {
	*fleet
	stopped []*machine // in the order of their stops
	billed  int64      // the hits of each metered key
}

func stopInTurn(c *cloud, size int) *stoppedFleet {
	f := &stoppedFleet{fleet: c.newFleet(strings.Repeat("-", size))}
	f.run("policy", "apply", "--yes", f.File(stopsDocument))
	time.Sleep(5 * time.Second)
	f.charge(f.running[0])
	f.bill(f.running[0])
	for len(f.running) > 0 {
		m := f.running[c.random.IntN(len(f.running))]
		f.stop(m)
		f.stopped = append(f.stopped, m)
		c.pause(8)
	}
	return f
}

func (f *stoppedFleet) ask(m *machine, policy string, key int) (*weirv1.CheckResponse, error) {
	return m.Check(f.t.Context(), time.Second, apitest.Request("stops", policy, fmt.Sprint(key)))
}

// bill takes one hit of each metered key through a machine.
func (f *stoppedFleet) bill(via *machine) {
	f.t.Helper()
	for key := range stopsKeys {
		if got, err := f.ask(via, "metered", key); !got.GetAllowed() {
			f.t.Fatalf("metered key %d at %s: %v, %v", key, via.NodeID, got, err)
		}
	}
	f.billed++
}

// resume starts a machine, and waits for its first verdict.
func (f *stoppedFleet) resume(m *machine) {
	f.t.Helper()
	f.startAgain(m)
	f.Within(10*time.Second, "a verdict of "+m.NodeID, func() error {
		_, err := f.check(m, "counted", 0, true)
		return err
	})
}

// wantRows waits until each metered key has a row that is accepted, at the machine that has started last.
func (f *stoppedFleet) wantRows(what string, accepts func(used int64, marks []string) bool) {
	f.t.Helper()
	f.awaitRows(20*time.Second, fmt.Sprintf("%s after %d hits", what, f.billed), "stops", stopsKeys, accepts)
}

func (f *stoppedFleet) wantCompleteRows() {
	f.t.Helper()
	f.wantRows("complete rows", func(used int64, marks []string) bool {
		return used == f.billed && !slices.Contains(marks, "pending") && !slices.Contains(marks, "lost")
	})
}

// TestFleetLimitsWithoutItsLastNode draws the order in which nodes stop, and those that return before the last one does.
func TestFleetLimitsWithoutItsLastNode(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		size := 3 + int(seed%3)
		bubble.Subtest(t, fmt.Sprintf("seed %d with %d nodes", seed, size), func(t *testing.T) {
			f := stopInTurn(newCloud(t, seed), size)
			order, early := f.random.Perm(size-1), 2+f.random.IntN(size-2)
			ceiling := 0
			for _, i := range order[:early] {
				f.resume(f.stopped[i])
				members := size - i // the node itself, and those that it left behind
				ceiling += (stopsLimit + members - 1) / members
			}
			f.wantLimits(ceiling)
			for _, m := range f.running {
				f.charge(m)
				f.bill(m)
			}
			f.wantNoPassedVote()
			rest := slices.DeleteFunc(slices.Clone(f.stopped), func(m *machine) bool { return m.Node != nil })
			for _, i := range f.random.Perm(len(rest)) {
				f.startAgain(rest[i])
				f.pause(8)
			}
			f.verify()
			f.wantCompleteRows()
		})
	}
}

// wantLimits lets greedy callers ask all running machines, which have no leader.
func (f *stoppedFleet) wantLimits(ceiling int) {
	f.t.Helper()
	for key := range stopsKeys {
		admitted := 0
		for i := range 4 * stopsLimit {
			got, err := f.ask(f.running[i%len(f.running)], "plain", key)
			if err != nil || !got.GetDegraded() {
				f.t.Fatalf("key %d: %v, %v; want a degraded verdict", key, got, err)
			}
			if got.GetAllowed() {
				admitted++
			}
		}
		if admitted < stopsLimit/len(f.stopped) || admitted > ceiling {
			f.t.Errorf("key %d got %d hits, want one share at least, and %d at most", key, admitted, ceiling)
		}
	}
	for _, m := range f.running {
		if got, err := f.ask(m, "strict", 0); err != nil || got.GetAllowed() || m.Node.Ready() == nil {
			f.t.Errorf("%s: a strict check got %v, %v, and Ready returns %v; want a denial by a node that is not ready", m.NodeID, got, err, m.Node.Ready())
		}
	}
}

// wantNoPassedVote checks that no list of members shows a vote of a node whose own list shows none.
func (f *stoppedFleet) wantNoPassedVote() {
	f.t.Helper()
	votes := func(at, of *machine) bool {
		list := f.membersAt(at)
		return slices.ContainsFunc(slices.Concat(list.GetMembers(), list.GetOthers()), func(m *weirv1.Member) bool {
			return m.GetNodeId() == of.NodeID && m.GetRaftSuffrage() == "voter"
		})
	}
	for _, at := range f.running {
		for _, of := range f.running {
			if votes(at, of) && !votes(of, of) {
				f.t.Errorf("%s lists %s as a voter, which has passed its vote on", at.NodeID, of.NodeID)
			}
		}
	}
}

// The last node returns alone, after the others have admitted metered hits and have stopped again.
func TestFleetMarksRowsUntilTheNodesThatLeftReturn(t *testing.T) {
	hasMark := func(mark string) func(int64, []string) bool {
		return func(_ int64, marks []string) bool { return slices.Contains(marks, mark) }
	}
	for _, end := range []string{"they return", "one has crashed", "they are removed", "one returns, and one is removed"} {
		bubble.Subtest(t, end, func(t *testing.T) {
			f := stopInTurn(newCloud(t, 1), 3)
			a, b, last := f.stopped[0], f.stopped[1], f.stopped[2]
			for _, m := range []*machine{a, b} {
				f.resume(m)
				f.bill(m)
			}
			f.stop(a)
			if end == "one has crashed" {
				f.vanish(b)
			} else {
				f.stop(b)
			}
			f.resume(last)
			f.wantRows("pending rows", hasMark("pending"))
			if end == "they are removed" {
				f.run("cluster", "remove", a.NodeID)
				f.run("cluster", "remove", b.NodeID)
				f.wantRows("lost rows", hasMark("lost"))
				return
			}
			f.startAgain(a)
			if end == "one returns, and one is removed" {
				f.settle()
				f.wantRows("pending rows at the node that has returned", hasMark("pending"))
				f.run("cluster", "remove", b.NodeID)
				f.wantRows("lost rows", hasMark("lost"))
				return
			}
			f.startAgain(b)
			f.settle()
			if end == "one has crashed" {
				f.wantRows("lost rows", hasMark("lost"))
			} else {
				f.wantCompleteRows()
			}
		})
	}
}

// One of five nodes leaves, and the others crash. It admits metered hits alone, and stops again before they return.
func TestFleetMarksRowsAfterItHadNoLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		f := &stoppedFleet{fleet: newCloud(t, 1).newFleet("-----")}
		f.run("policy", "apply", "--yes", f.File(stopsDocument))
		time.Sleep(5 * time.Second)
		f.bill(f.running[0])
		left := f.running[4]
		f.stop(left)
		time.Sleep(time.Minute)
		others := slices.Clone(f.running)
		for _, m := range others {
			f.vanish(m)
		}
		f.resume(left)
		f.bill(left)
		f.stop(left)
		f.startAgain(others...)
		f.settle()
		f.wantRows("pending rows", func(_ int64, marks []string) bool { return slices.Contains(marks, "pending") })
		f.startAgain(left)
		f.settle()
		f.wantRows("complete rows", func(used int64, marks []string) bool { return used == f.billed && !slices.Contains(marks, "pending") })
	})
}
