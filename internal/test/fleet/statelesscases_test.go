//go:build slow

package fleet

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/virtual"
)

// The longest times without a verdict, at a node that was ready and at a new one.
const (
	readyGap = 20 * time.Second
	newGap   = 30 * time.Second
)

func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("run `make fleets`")
	}
}

func TestFleetStatelessKeepsCountsInARollingUpdate(t *testing.T) {
	inStatelessFleet(t, 3, func(f *statelessFleet) {
		for i, old := range f.machines() {
			repairDNS := func() {}
			if i == 1 {
				repairDNS = f.breakDNS()
			}
			next := f.launch(f.newPlace())
			if i == 1 {
				time.Sleep(10 * time.Second)
			}
			repairDNS()
			f.awaitReady(newGap, next)
			f.wantNoStartOver(old)
			f.remove(old)
			f.charge(next)
		}
		f.keepsCounts(10 * time.Second)
		f.wantNoStartOver(f.running...)
	})
}

// A new process has another id, so a leader that still dialled the old one would fail at each handshake.
func TestFleetStatelessForgetsNodesThatHaveLeft(t *testing.T) {
	inStatelessFleet(t, 3, func(f *statelessFleet) {
		old := f.running[2]
		f.remove(old)
		next := f.launch(old.Place)
		f.awaitReady(newGap, next)
		time.Sleep(time.Minute)
		if problems := f.problems(); problems != "[] []" {
			t.Errorf("the doctor finds %s", problems)
		}
	})
}

func TestFleetStatelessKeepsCountsWhileScaling(t *testing.T) {
	most := 30
	if testing.Short() {
		most = 6
	}
	inStatelessFleet(t, 3, func(f *statelessFleet) {
		f.grow(most - 3)
		f.settle()
		f.keepsCounts(10 * time.Second)
		for _, size := range []int{3, 1} {
			f.wantNoStartOver(f.running...)
			f.remove(f.machines()[:len(f.running)-size]...)
			f.keepsCounts(10 * time.Second)
			f.charge(f.running[0])
		}
		time.Sleep(time.Minute)
		f.keepsCounts(time.Second)
		f.wantNoStartOver(f.running...)
	})
}

func TestFleetStatelessKeepsCountsAfterSingleCrashes(t *testing.T) {
	inStatelessFleet(t, 3, func(f *statelessFleet) {
		for range 3 {
			voters, _ := f.voters()
			f.kill(voters[0])
			f.launch(voters[0].Place)
			f.keepsCounts(time.Minute)
			time.Sleep(30 * time.Second)
			f.charge(f.running[0])
		}
		f.wantNoStartOver(f.running...)
	})
}

func TestFleetStatelessOutlastsOneFaultyNode(t *testing.T) {
	skipIfShort(t)
	for name, fault := range map[string]func(*statelessFleet, *machine) (heal func()){
		"frozen":     func(f *statelessFleet, m *machine) func() { return f.split(m) },
		"overloaded": func(_ *statelessFleet, m *machine) func() { return overload(m.Host()) },
		"reachable by two": func(f *statelessFleet, m *machine) func() {
			return f.Cut([]*machine{m}, virtual.Without(f.running, m)[:2])
		},
		"cannot be dialled": func(f *statelessFleet, m *machine) func() {
			return bubble.Network().Add(virtual.Links(memnet.Fault{Drop: true}, f.running, []*machine{m})...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inStatelessFleet(t, 5, func(f *statelessFleet) {
				voters, _ := f.voters()
				heal := fault(f, voters[0])
				time.Sleep(time.Hour)
				heal()
				f.keepsCounts(90 * time.Second)
				f.wantNoStartOver(virtual.Without(f.running, voters[0])...)
			})
		})
	}
}

func TestFleetStatelessLosesTwoOfFour(t *testing.T) {
	inStatelessFleet(t, 4, func(f *statelessFleet) {
		voters, _ := f.voters()
		f.kill(voters[:2]...)
		defer f.watchVerdicts(readyGap, f.running...)()
		f.converge(time.Minute)
		if got := f.startOvers(f.running...); got != 2 {
			t.Errorf("the two nodes have started over %d times, want once each", got)
		}
	})
}

func TestFleetStatelessReplacesAllNodes(t *testing.T) {
	pauses := []time.Duration{0, 1, 2, 3, 4, 5, 6}
	if testing.Short() {
		pauses = []time.Duration{3}
	}
	for _, pause := range pauses {
		t.Run(fmt.Sprint(pause*time.Second), func(t *testing.T) {
			inStatelessFleet(t, 3, func(f *statelessFleet) {
				old := f.machines()
				f.grow(3)
				defer f.watchVerdicts(newGap, virtual.Without(f.running, old...)...)()
				time.Sleep(pause * time.Second)
				f.kill(old...)
				f.converge(time.Minute)
			})
		})
	}
}

func TestFleetStatelessStartsTwelveNodesAtOnce(t *testing.T) {
	for _, emptyDNS := range []time.Duration{0, 10 * time.Second} {
		bubble.Subtest(t, fmt.Sprint("DNS is empty for ", emptyDNS), func(t *testing.T) {
			f := newCloud(t, 1).newStatelessFleet()
			repairDNS := f.breakDNS()
			f.grow(12)
			defer f.watchVerdicts(newGap, f.running...)()
			time.Sleep(emptyDNS)
			repairDNS()
			for waiting := f.machines(); len(waiting) > 0; time.Sleep(20 * time.Millisecond) {
				waiting = slices.DeleteFunc(waiting, f.chargesExactly)
				if time.Since(bubble.Start) > newGap {
					t.Fatalf("%s has no verdict: %v", waiting[0].NodeID, waiting[0].Node.Ready())
				}
			}
			f.converge(10 * time.Second)
			f.wantNoStartOver(f.running...)
		})
	}
}

// chargesExactly takes a hit of one key, and reports whether there was a verdict. That must count all earlier hits.
func (f *statelessFleet) chargesExactly(m *machine) bool {
	got, err := f.check(m, "counted", 0, false)
	if err != nil {
		return false
	}
	f.charged++
	if got.GetDegraded() || int(got.GetRemaining()) != countedLimit-f.charged {
		f.t.Errorf("the first verdict of %s, for hit %d: %v", m.NodeID, f.charged, got)
	}
	return true
}

func TestFleetStatelessSplits(t *testing.T) {
	skipIfShort(t)
	inStatelessFleet(t, 5, func(f *statelessFleet) {
		f.mayBeCold = true // the side without the quorum has had both copies of some partitions
		time.Sleep(time.Hour)
		defer f.watchVerdicts(readyGap, f.running...)()
		voters, _ := f.voters()
		smaller := voters[:2] // it has the quorum
		f.splitFor(time.Minute, smaller, smaller)
		f.settle()
		voters, _ = f.voters()
		f.splitFor(time.Hour, voters[:2], virtual.Without(f.running, voters[:2]...))
	})
}

// splitFor cuts a side off for some time. The hits that the winners count meanwhile must outlast the split.
func (f *statelessFleet) splitFor(lasts time.Duration, side, winners []*machine) {
	f.t.Helper()
	before := f.startOvers(winners...)
	heal := f.split(side...)
	time.Sleep(lasts)
	f.firstKey, f.charged = f.firstKey+countedKeys, 0
	f.charge(winners[0])
	during := f.startOvers(winners...)
	heal()
	f.keepsCounts(90 * time.Second)
	if after := f.startOvers(winners...); after != during || (lasts <= time.Minute && after != before) {
		f.t.Errorf("the winners had started over %d times before the split, %d times at its end, and %d now", before, during, after)
	}
}
