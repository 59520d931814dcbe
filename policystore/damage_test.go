package policystore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

func wantDamage(t *testing.T, err error, index uint64) {
	t.Helper()
	want := fmt.Sprintf("raft.db is damaged at entry %d: its checksum is wrong: move the folder", index)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// wantStopped waits until a damaged entry has stopped the store.
func (n *testNode) wantStopped(t *testing.T, index uint64) {
	t.Helper()
	eventually(t, "the store stops", func() bool { return n.damages.Load() == 1 })
	wantDamage(t, n.Status().Err, index)
	_, err := n.Apply(within(t, long), change(documentOf("shop", "late")))
	wantDamage(t, err, index)
	if n.Leading() || !errtest.Contains(n.group.raft.Snapshot().Error(), "is damaged at entry") {
		t.Error("the store leads, or has made a snapshot")
	}
}

// An entry is damaged after the check at the start, and read when it is to be applied.
func TestDamageFoundWhileApplying(t *testing.T) { bubble.Run(t, testDamageFoundWhileApplying) }

func testDamageFoundWhileApplying(t *testing.T) {
	c, disks := faulty(t)
	nodes := c.voters(2)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	index := nodes[0].State().Index
	nodes[0].mustApply(change(documentOf("shop", "b")))
	nodes[0].stop()
	nodes[1].stop()
	n := c.start(nodes[0].id, nodes[0].path) // applies nothing without the other voter
	(*disks)[2].flip.Store(index)
	c.start(nodes[1].id, nodes[1].path)
	n.wantStopped(t, index)
	n.stop()
	if v := n.applied.Load().Version; v != 0 {
		t.Errorf("version %d: entries after the damaged one were applied", v)
	}
}

// A leader reads a damaged entry for a new node, which gets nothing in its place.
func TestDamageFoundWhileReplicating(t *testing.T) { bubble.Run(t, testDamageFoundWhileReplicating) }

func testDamageFoundWhileReplicating(t *testing.T) {
	c, disks := faulty(t)
	n := c.lone(volume.InMemory(t))
	n.mustApply(change(documentOf("shop", "a")))
	index := n.State().Index
	n.stop()
	n = c.leader(c.start(n.id, n.path)) // its cache of entries is empty
	(*disks)[1].flip.Store(index)
	joiner := c.start("n2", "")
	_ = n.AddServer(within(t, long), ring.Server{ID: joiner.id, Addr: joiner.addr}) // the store may stop first
	n.wantStopped(t, index)
	n.stop()
	if last := joiner.Status().Last; last >= index {
		t.Errorf("the new node has %d entries; entry %d is damaged", last, index)
	}
}

// A node that catches up by a snapshot keeps its old entries. The gap after them is no damage.
func TestGapBeforeASnapshot(t *testing.T) { bubble.Run(t, testGapBeforeASnapshot) }

func testGapBeforeASnapshot(t *testing.T) {
	c := newTestCluster(t)
	leader, n := c.lone(volume.InMemory(t)), c.start("n2", volume.InMemory(t))
	if err := leader.AddServer(within(t, long), ring.Server{ID: n.id, Addr: n.addr}); err != nil {
		t.Fatal(err)
	}
	agree(t, leader, n)
	n.stop()
	for i := range batch + 2 { // more than a request that is being retried has
		leader.mustApply(change(documentOf("shop", fmt.Sprint("a", i))))
	}
	r := leader.group.raft
	conf := r.ReloadableConfig()
	conf.TrailingLogs = 0
	if err := errors.Join(r.ReloadConfig(conf), r.Snapshot().Error()); err != nil {
		t.Fatal(err)
	}
	leader.mustApply(change(documentOf("shop", "b")))
	n = c.start(n.id, n.path)
	agree(t, leader, n)
	n.stop()
	agree(t, leader, c.start(n.id, n.path))
}

// A snapshot that is damaged or lost is an error with the remedy: the entries that it replaced are gone.
func TestDamagedSnapshot(t *testing.T) {
	spoil := func(file string) func(string) error {
		return func(newest string) error { return os.WriteFile(filepath.Join(newest, file), []byte("x"), 0o600) }
	}
	loseAll := func(newest string) error { return os.RemoveAll(filepath.Dir(newest)) }
	for _, tt := range []struct {
		name      string
		snapshots int
		damage    func(newest string) error
	}{
		{"state of the only one", 1, spoil("state.bin")},
		{"state of the newer one", 2, spoil("state.bin")},
		{"metadata of the newer one", 2, spoil("meta.json")},
		{"index in the metadata", 1, func(newest string) error {
			path := filepath.Join(newest, "meta.json")
			meta, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path, bytes.Replace(meta, []byte(`"Index":`), []byte(`"Index":9`), 1), 0o600))
		}},
		{"all are lost", 2, loseAll},
	} {
		bubble.Subtest(t, tt.name, func(t *testing.T) {
			c := newTestCluster(t)
			n := c.lone(volume.InMemory(t))
			r := n.group.raft
			conf := r.ReloadableConfig()
			conf.TrailingLogs = 1
			for i := range tt.snapshots {
				for j := range 3 {
					n.mustApply(change(documentOf("shop", fmt.Sprint("a", 3*i+j))))
				}
				if err := errors.Join(r.ReloadConfig(conf), r.Snapshot().Error()); err != nil {
					t.Fatal(err)
				}
			}
			newest, err := filepath.Glob(filepath.Join(n.dir.RaftFolder(), "snapshots", fmt.Sprintf("*-%d-*", n.Status().Last)))
			if err != nil || len(newest) != 1 {
				t.Fatalf("the newest snapshot: %v, %v", newest, err)
			}
			n.stop()
			if err := tt.damage(newest[0]); err != nil {
				t.Fatal(err)
			}
			again, err := c.tryStart(n.id, n.path)
			if err == nil {
				again.stop()
			}
			if got := fmt.Sprint(err); !strings.Contains(got, "snapshot") || !strings.Contains(got, "damaged") || !strings.Contains(got, "move the folder") {
				t.Errorf("the start gives %v, want a damaged snapshot and the remedy", err)
			}
		})
	}
}
