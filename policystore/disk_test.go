package policystore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/ring"
)

// A faultyDisk is a disk whose writes hang or fail while a test says so.
type faultyDisk struct {
	raftdisk.Store
	mu     sync.Mutex
	err    error         // guarded by mu; what writes return
	frozen chan struct{} // guarded by mu; writes wait until it is closed; nil = they do not
	flip   atomic.Uint64 // index of an entry that is read with a flipped bit
}

func (f *faultyDisk) GetLog(index uint64, l *raft.Log) error {
	err := f.Store.GetLog(index, l)
	if err == nil && index == f.flip.Load() {
		l.Extensions[0] ^= 1
	}
	return err
}

func (f *faultyDisk) pause() error {
	f.mu.Lock()
	frozen, err := f.frozen, f.err
	f.mu.Unlock()
	if frozen != nil {
		<-frozen
	}
	return err
}

func (f *faultyDisk) StoreLogs(logs []*raft.Log) error {
	if err := f.pause(); err != nil {
		return err
	}
	return f.Store.StoreLogs(logs)
}

func (f *faultyDisk) Set(key, value []byte) error {
	if err := f.pause(); err != nil {
		return err
	}
	return f.Store.Set(key, value)
}

func (f *faultyDisk) Probe() error {
	if err := f.pause(); err != nil {
		return err
	}
	return f.Store.Probe()
}

func (f *faultyDisk) freeze() (thaw func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	frozen := make(chan struct{})
	f.frozen = frozen
	return sync.OnceFunc(func() {
		f.mu.Lock()
		f.frozen = nil
		f.mu.Unlock()
		close(frozen)
	})
}

func (f *faultyDisk) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

// faulty returns a cluster whose nodes have disks that can be made to fail, by the order in
// which the nodes start.
func faulty(t *testing.T) (*testCluster, *[]*faultyDisk) {
	c, disks := newTestCluster(t), new([]*faultyDisk)
	c.wrapDisk = func(d raftdisk.Store) raftdisk.Store {
		f := &faultyDisk{Store: d}
		*disks = append(*disks, f)
		return f
	}
	return c, disks
}

// diskOf returns the disk of a node that voters started.
func diskOf(n *testNode, disks []*faultyDisk) *faultyDisk { return disks[n.id[1]-'1'] }

// A leader whose disk hangs loses the lead to a voter that can write, and answers changes
// with a reason meanwhile.
func TestLeaderWhoseDiskHangs(t *testing.T) { bubble.Run(t, testLeaderWhoseDiskHangs) }

func testLeaderWhoseDiskHangs(t *testing.T) {
	c, disks := faulty(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	thaw := diskOf(nodes[0], *disks).freeze()
	t.Cleanup(thaw) // before the nodes close
	done := bubble.Within(t, 2*time.Second)
	_, err := nodes[0].Apply(within(t, long), change(documentOf("shop", "b")))
	done("the answer")
	if !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), "disk") {
		t.Errorf("apply at the node whose disk hangs: %v, want ErrNoLeader and the disk named", err)
	}
	eventually(t, "the lead is given up", func() bool { return !nodes[0].Leading() })
	done("giving up the lead")
	next := c.leader(nodes[1:]...)
	if nodes[0].Leading() || nodes[0].Status().Disk == nil {
		t.Errorf("the node whose disk hangs: leading %t, disk error %v", nodes[0].Leading(), nodes[0].Status().Disk)
	}
	next.mustApply(change(documentOf("shop", "c")))
	thaw()
	agree(t, nodes...)
	eventually(t, "the disk counts as well again", func() bool { return nodes[0].Status().Disk == nil })
}

// A change that is made through a node whose disk hangs is answered with the version that the
// others have.
func TestFollowerWhoseDiskHangs(t *testing.T) { bubble.Run(t, testFollowerWhoseDiskHangs) }

func testFollowerWhoseDiskHangs(t *testing.T) {
	c, disks := faulty(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	thaw := diskOf(nodes[1], *disks).freeze()
	t.Cleanup(thaw) // before the nodes close
	done := bubble.Within(t, 5*time.Second)
	_, err := nodes[1].Apply(within(t, long), change(documentOf("shop", "b")))
	done("the answer")
	if !errors.Is(err, ErrLags) || !errors.Is(err, errDisk) || !strings.Contains(err.Error(), "version 2 is committed") {
		t.Errorf("apply at the node whose disk hangs: %v, want that version 2 is committed but not in force here", err)
	}
	agree(t, nodes[0], nodes[2])
	thaw()
	agree(t, nodes...)
}

// A leader whose disk is full neither leads nor panics, and takes part again when there is
// space.
func TestLeaderWhoseDiskIsFull(t *testing.T) { bubble.Run(t, testLeaderWhoseDiskIsFull) }

func testLeaderWhoseDiskIsFull(t *testing.T) {
	c, disks := faulty(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	full := diskOf(nodes[0], *disks)
	full.fail(syscall.ENOSPC)
	eventually(t, "another leader makes the change", func() bool { // an election may take longer than a change waits
		res, err := nodes[1].Apply(within(t, long), change(documentOf("shop", "b")))
		if err != nil && !errors.Is(err, ErrNoLeader) {
			t.Fatal(err)
		}
		return err == nil && res.PolicyVersion == 2
	})
	eventually(t, "the full disk is reported", func() bool { return errors.Is(nodes[0].Status().Disk, syscall.ENOSPC) })
	c.leader(nodes[1:]...)
	terms := nodes[1].Status().Term
	full.fail(nil)
	agree(t, nodes...)
	eventually(t, "the disk counts as well again", func() bool { return nodes[0].Status().Disk == nil })
	if now := nodes[1].Status().Term; now > terms+2 {
		t.Errorf("term %d, was %d: the node with the full disk started elections", now, terms)
	}
}

// A change through a node whose disk is full is refused in time.
func TestChangeAtAFullDiskIsAnswered(t *testing.T) {
	for _, tt := range []struct {
		role  string
		place int
		limit time.Duration
	}{{"leader", 0, 2 * time.Second}, {"follower", 1, 5 * time.Second}} {
		bubble.Subtest(t, tt.role, func(t *testing.T) {
			c, disks := faulty(t)
			nodes := c.voters(3)
			agree(t, nodes...)
			diskOf(nodes[tt.place], *disks).fail(syscall.ENOSPC)
			done := bubble.Within(t, tt.limit)
			_, err := nodes[tt.place].Apply(within(t, long), change(documentOf("shop", "a")))
			done("the answer")
			if !errtest.Contains(err, "no space left") {
				t.Errorf("the node reports a change that it could not write, or the error is wrong: %v", err)
			}
		})
	}
}

// A follower whose disk is full says so, the others go on, and it catches up when there is space.
func TestFollowerWhoseDiskIsFull(t *testing.T) { bubble.Run(t, testFollowerWhoseDiskIsFull) }

func testFollowerWhoseDiskIsFull(t *testing.T) {
	c, disks := faulty(t)
	nodes := c.voters(3)
	agree(t, nodes...)
	full := diskOf(nodes[1], *disks)
	full.fail(syscall.ENOSPC)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	eventually(t, "the full disk is reported", func() bool { return errors.Is(nodes[1].Status().Disk, syscall.ENOSPC) })
	full.fail(nil)
	agree(t, nodes...)
	eventually(t, "the disk counts as well again", func() bool { return nodes[1].Status().Disk == nil })
}

// Flipped bits are an error that names the file and the remedy, or lie where nothing is kept.
// They are no panic and no other state.
func TestFlippedBits(t *testing.T) { bubble.Run(t, testFlippedBits) }

func testFlippedBits(t *testing.T) {
	c := newTestCluster(t)
	n := c.lone(t.TempDir())
	for i := range 40 {
		n.mustApply(change(documentOf("shop", fmt.Sprintf("a%d", i)), documentOf(fmt.Sprintf("d%d", i), "a")))
	}
	hash := n.Policies().Hash
	log := n.dir.RaftLog()
	var last raft.Log
	if err := n.group.logs.GetLog(n.Status().Last, &last); err != nil {
		t.Fatal(err)
	}
	n.stop()
	good, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	bundle := n.dir.BundleFile()
	found := 0
	for seed := range uint64(16) {
		random := rand.New(rand.NewPCG(seed, 1))
		bad := slices.Clone(good)
		for range 20 {
			bad[random.IntN(len(bad))] ^= 1 << random.IntN(8)
		}
		if err := errors.Join(os.WriteFile(log, bad, 0o600), os.RemoveAll(bundle)); err != nil {
			t.Fatal(err)
		}
		again, err := c.tryStart("n1", n.path)
		if err != nil {
			found++
			if !strings.Contains(err.Error(), log) || !strings.Contains(err.Error(), "damaged") || !strings.Contains(err.Error(), "move the folder") || strings.Contains(err.Error(), "goroutine") {
				t.Errorf("seed %d: %v", seed, err)
			}
			continue
		}
		eventually(t, fmt.Sprintf("seed %d: the log is applied", seed), func() bool { return again.Policies().Version == 40 })
		if again.Policies().Hash != hash {
			t.Errorf("seed %d: other policies at the same version", seed)
		}
		again.stop()
	}
	if found < 8 {
		t.Errorf("damage was found in %d of 16 files", found)
	}
	flipped := slices.Clone(last.Data)
	flipped[0] ^= 1
	if err := os.WriteFile(log, bytes.ReplaceAll(good, last.Data, flipped), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = c.tryStart("n1", n.path)
	wantDamage(t, err, last.Index)
}

// A voter that lost its disk gives no vote until it holds all that it had acknowledged: else
// it would elect a node that lacks the newest change.
func TestVoterWithoutItsLogDoesNotVote(t *testing.T) {
	for name, lose := range map[string]func(n *testNode) error{
		"directory lost": func(n *testNode) error { return os.RemoveAll(n.path) },
		"raft.db emptied": func(n *testNode) error {
			return errors.Join(os.RemoveAll(filepath.Join(n.dir.RaftFolder(), "snapshots")), os.Truncate(n.dir.RaftLog(), 0))
		},
		"raft's folder lost": func(n *testNode) error { return os.RemoveAll(n.dir.RaftFolder()) },
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			c := newTestCluster(t)
			nodes := c.voters(3)
			leader, forgetful, behind := nodes[0], nodes[1], nodes[2]
			leader.mustApply(change(documentOf("shop", "a")))
			agree(t, nodes...)
			behind.stop() // and misses the next change
			if v := leader.mustApply(change(documentOf("shop", "b"))); v != 2 {
				t.Fatalf("version %d, want 2", v)
			}
			agree(t, leader, forgetful)
			leader.stop()
			forgetful.stop()
			if err := lose(forgetful); err != nil {
				t.Fatal(err)
			}
			forgetful, behind = c.start(forgetful.id, forgetful.path), c.start(behind.id, behind.path)
			_, err := behind.Apply(within(t, 5*time.Second), change(documentOf("shop", "c")))
			if !errors.Is(err, ErrNoLeader) {
				t.Fatalf("a change that was acknowledged is lost: the next one gave %v, want ErrNoLeader", err)
			}
			leader = c.start(leader.id, leader.path) // it has the change, and the vote of behind
			c.leader(leader)
			if v := leader.mustApply(change(documentOf("shop", "c"))); v != 3 {
				t.Errorf("version %d, want 3", v)
			}
			agree(t, leader, forgetful, behind)
			if forgetful.mayVote() {
				t.Error("the node votes before a table names it")
			}
			list := []ring.Member{{ID: forgetful.id, Boot: ring.Boot(forgetful.dir.Boot()), State: ring.Up, PeerAddr: forgetful.addr}}
			if _, err := leader.ChangeTable(within(t, long), leader.Table().Next(list, ring.Place(list), ring.Avoid{}).Change); err != nil {
				t.Fatal(err)
			}
			eventually(t, "it votes again", forgetful.mayVote)
			eventually(t, "that is kept", forgetful.dir.Votes)
			behind.stop()
			leader.mustApply(change(documentOf("shop", "d")))
		})
	}
}

func TestASlowDiskIsATrouble(t *testing.T) { bubble.Run(t, testASlowDiskIsATrouble) }

func testASlowDiskIsATrouble(t *testing.T) {
	c, disks := faulty(t)
	n := c.voters(1)[0]
	_, troubles := condition.Attach(n.log)
	for i, name := range []string{"a", "b", "c"} {
		if got := troubles.All(); len(got) > 0 {
			t.Errorf("got the troubles %v after %d slow writes", got, i)
		}
		time.AfterFunc(900*time.Millisecond, diskOf(n, *disks).freeze())
		n.mustApply(change(documentOf("shop", name)))
	}
	if got := troubles.All(); len(got) != 1 || !strings.Contains(got[0].Message, "take over half a second") {
		t.Errorf("got the troubles %v, want one of slow writes", got)
	}
	time.Sleep(2 * time.Minute)
	if got := troubles.All(); len(got) > 0 {
		t.Errorf("got the troubles %v two minutes later", got)
	}
}

// A leader with a read-only disk cannot store the next term, so the other voters must elect its successor without it.
func TestLeaderWithAReadOnlyDiskTransfersTheLead(t *testing.T) {
	bubble.Run(t, testLeaderWithAReadOnlyDiskTransfersTheLead)
}

func testLeaderWithAReadOnlyDiskTransfersTheLead(t *testing.T) {
	c, disks := faulty(t)
	nodes := c.voters(3)
	agree(t, nodes...)
	servers, err := nodes[0].Servers()
	if err != nil {
		t.Fatal(err)
	}
	successor := servers[slices.IndexFunc(servers, func(s ring.Server) bool { return s.ID == nodes[2].id })]
	diskOf(nodes[0], *disks).fail(syscall.EROFS)
	done := bubble.Within(t, 3*time.Second)
	if err := nodes[0].TransferLeadTo(within(t, 3*time.Second), successor); err != nil {
		t.Fatal(err)
	}
	next := c.leader(nodes[1:]...)
	if next.id != successor.ID {
		t.Errorf("%s leads, want %s", next.id, successor.ID)
	}
	next.mustApply(change(documentOf("shop", "a")))
	done("the first change")
}
