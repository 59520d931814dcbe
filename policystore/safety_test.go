package policystore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/ring"
)

// Every acknowledged change is in the history under its version, none twice, and versions have no hole.
func TestLeaderDiesAmidApplies(t *testing.T) { bubble.Run(t, testLeaderDiesAmidApplies) }

func testLeaderDiesAmidApplies(t *testing.T) {
	writers, each := 10, slow.Size(6, 50)
	nodes := newTestCluster(t).voters(3)
	acknowledged := make([]bucket.PolicyVersion, writers*each) // 0 = the outcome is unknown
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := w * each; i < (w+1)*each; i++ {
				if i == each/2 {
					nodes[0].stop() // raft hands nothing over when it is shut down
				}
				c := change(documentOf(fmt.Sprint("d", w), fmt.Sprint("p", i)))
				c.Reason = strconv.Itoa(i)
				if res, err := nodes[1+w%2].Apply(within(t, long), c); err == nil {
					acknowledged[i] = res.PolicyVersion
				}
			}
		})
	}
	wg.Wait()
	nodes[1].mustApply(change(documentOf("last", "a")))
	agree(t, nodes[1:]...)
	for _, n := range nodes[1:] {
		made := map[string]bucket.PolicyVersion{}
		for i, r := range n.State().History {
			if r.Version != bucket.PolicyVersion(i+1) || made[r.Reason] != 0 {
				t.Fatalf("%s: entry %d is change %s at version %d; before it had version %d", n.id, i+1, r.Reason, r.Version, made[r.Reason])
			}
			made[r.Reason] = r.Version
		}
		for i, version := range acknowledged {
			if got := made[strconv.Itoa(i)]; version != 0 && got != version {
				t.Errorf("%s: change %d was acknowledged as version %d and has version %d", n.id, i, version, got)
			}
		}
	}
	count := len(slices.DeleteFunc(acknowledged, func(v bucket.PolicyVersion) bool { return v == 0 }))
	if t.Logf("%d of %d changes were acknowledged", count, writers*each); count == 0 {
		t.Error("the test has shown nothing")
	}
}

func TestPanicOnOneNodeOfThree(t *testing.T) { bubble.Run(t, testPanicOnOneNodeOfThree) }

func testPanicOnOneNodeOfThree(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(2)
	c.beforeCompile = func(docs []*document.Document) {
		if slices.ContainsFunc(docs, func(d *document.Document) bool { return d.Policies[0].Name == "boom" }) {
			panic("boom")
		}
	}
	faulty := c.start("n3", t.TempDir()) // no voter, so that it never makes the dry run
	eventually(t, "n3 is added", func() bool {
		return c.leader(nodes...).AddServer(within(t, long), ring.Server{ID: faulty.id, Addr: faulty.addr}) == nil
	})
	nodes[0].mustApply(change(documentOf("shop", "good")))
	nodes[0].mustApply(change(documentOf("shop", "boom"), documentOf("web", "new")))
	agree(t, nodes[0], nodes[1], faulty)
	nodes[1].wantInForce("boom new", "")
	faulty.wantInForce("good new", "boom")
	faulty.stop()
	c.start("n3", faulty.path).wantInForce("good new", "boom")
}

// wantInForce checks the names of the policies in force, and a word of the reason for a quarantine.
func (n *testNode) wantInForce(names, reason string) {
	n.c.t.Helper()
	var got []string
	for _, p := range n.Policies().Policies {
		got = append(got, p.Name)
	}
	if q := n.Quarantined(); strings.Join(got, " ") != names || (len(q) > 0) != (reason != "") || !strings.Contains(fmt.Sprint(q), reason) {
		n.c.t.Errorf("%s has %v in force and quarantined %v, want %s and %q", n.id, got, q, names, reason)
	}
}

func TestCrashLoopEnds(t *testing.T) { bubble.Run(t, testCrashLoopEnds) }

func testCrashLoopEnds(t *testing.T) {
	c := newTestCluster(t)
	path := t.TempDir()
	var left atomic.Pointer[[]byte] // the list of versions on probation, as it was during the last compilation
	c.beforeCompile = func([]*document.Document) {
		list, _ := os.ReadFile(filepath.Join(path, "activating"))
		left.Store(&list)
	}
	n := c.lone(path)
	n.mustApply(change(documentOf("shop", "good")))
	n.mustApply(change(documentOf("shop", "poison")))
	restart := func(list []byte) {
		n.stop()
		if err := os.WriteFile(n.dir.ProbationFile(), list, 0o600); err != nil {
			t.Fatal(err)
		}
		n = c.start("n1", n.path)
	}
	for range 3 { // kills after the compilation
		var list []byte
		eventually(t, "version 2 is noted as compiled", func() bool {
			list, _ = os.ReadFile(n.dir.ProbationFile())
			return bytes.Contains(list, []byte(`"activating":2`)) && !bytes.Contains(list, []byte("compiling"))
		})
		restart(list)
		n.wantInForce("poison", "")
	}
	crash := func() { restart(*left.Load()) }
	crash()
	n.wantInForce("poison", "")
	crash()
	n.wantInForce("good", "crashed twice")
	n.mustApply(change(documentOf("shop", "mended")))
	n.wantInForce("mended", "")
}

// A setClock shows the time that a test has set.
type setClock struct{ atomic.Int64 }

func (c *setClock) Now() int64 { return c.Load() }

func TestEmergencyEndsAfterARestartWithoutQuorum(t *testing.T) {
	bubble.Run(t, testEmergencyEndsAfterARestartWithoutQuorum)
}

func testEmergencyEndsAfterARestartWithoutQuorum(t *testing.T) {
	c, now := newTestCluster(t), &setClock{}
	c.clock = now
	nodes := c.voters(2)
	flood, err := active.StartEmergency("flood", time.Hour, []Document{documentOf("shop", "tight")}, nil)
	if err != nil {
		t.Fatal(err)
	}
	nodes[0].mustApply(flood)
	nodes[1].stop()
	nodes[0].stop()
	now.Store(int64(time.Hour) - 1)
	n := c.start(nodes[0].id, nodes[0].path)
	n.wantInForce("emergency:flood:tight", "")
	if len(n.State().Emergencies) != 1 {
		t.Errorf("emergencies %v, want the one in force listed", n.State().Emergencies)
	}
	now.Add(1)
	eventually(t, "the emergency ends", func() bool { return len(n.Policies().Policies) == 0 })
}

// A leader that was elected again must not move rows by what it knew of leases in its earlier term.
func TestPlanOfAnEarlierTermIsRefused(t *testing.T) { bubble.Run(t, testPlanOfAnEarlierTermIsRefused) }

func testPlanOfAnEarlierTermIsRefused(t *testing.T) {
	n := newTestCluster(t).voters(1)[0]
	list := []ring.Member{{ID: "n1", Boot: 1, State: ring.Up}}
	change := n.Table().Next(list, ring.Place(list), ring.Avoid{}).Change
	change.Term = n.Term() - 1
	if _, err := n.ChangeTable(within(t, long), change); !errors.Is(err, ErrStale) || len(n.Table().Members) != 0 {
		t.Errorf("a plan of term %d in term %d: %v", change.Term, n.Term(), err)
	}
	change.Term++
	if _, err := n.ChangeTable(within(t, long), change); err != nil {
		t.Error(err)
	}
}
