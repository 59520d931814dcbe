package policystore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

// backup returns a copy of the data directory of a stopped node.
func backup(t *testing.T, n *testNode) string {
	t.Helper()
	to := filepath.Join(volume.InMemory(t), "backup")
	if err := os.CopyFS(to, os.DirFS(n.path)); err != nil {
		t.Fatal(err)
	}
	return to
}

// A voter that is restored from a backup has forgotten a change that it acknowledged. It does not help to
// elect a leader that lacks the change too.
func TestRestoredVoterLosesNoChange(t *testing.T) { bubble.Run(t, testRestoredVoterLosesNoChange) }

func testRestoredVoterLosesNoChange(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	keeper, restored, behind := nodes[0], nodes[1], nodes[2]
	keeper.mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	restored.stop()
	old := backup(t, restored)
	restored = c.start(restored.id, restored.path)
	behind.stop()
	keeper.mustApply(change(documentOf("shop", "b")))
	keeper.stop()
	restored.stop()

	restored, behind = c.start(restored.id, old), c.start(behind.id, behind.path)
	for range 2 { // longer than an election
		if _, err := behind.Apply(within(t, 5*time.Second), change(documentOf("shop", "c"))); !errors.Is(err, ErrNoLeader) {
			t.Fatalf("an acknowledged change is lost: the next one gave %v, want ErrNoLeader", err)
		}
	}
	keeper = c.start(keeper.id, keeper.path)
	if v := keeper.mustApply(change(documentOf("shop", "c"))); v != 3 {
		t.Errorf("version %d, want 3", v)
	}
	list := []ring.Member{{ID: restored.id, Boot: ring.Boot(restored.dir.Boot()), State: ring.Up, PeerAddr: restored.addr}}
	eventually(t, "a table that names the restored node", func() bool {
		leader := c.leader(keeper, restored, behind)
		_, err := leader.ChangeTable(within(t, long), leader.Table().Next(list, ring.Place(list), ring.Avoid{}).Change)
		return err == nil
	})
	eventually(t, "it votes again, also after a restart", func() bool { return restored.mayVote() && !restored.group.mark.Restored() })
}

// Voters that are all restored, or moved to other disks, go on with the newest of their logs.
func TestAllVotersRestored(t *testing.T) { bubble.Run(t, testAllVotersRestored) }

func testAllVotersRestored(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	var dirs [3]string
	for i := 1; i < 3; i++ {
		nodes[i].stop()
		dirs[i] = backup(t, nodes[i])
		nodes[i] = c.start(nodes[i].id, nodes[i].path)
	}
	nodes[0].mustApply(change(documentOf("shop", "b")))
	for _, n := range nodes {
		n.stop()
	}
	dirs[0] = backup(t, nodes[0])
	for i, n := range nodes {
		nodes[i] = c.start(n.id, dirs[i])
	}
	c.leader(nodes...)
	if v := nodes[1].mustApply(change(documentOf("shop", "c"))); v != 3 {
		t.Errorf("version %d, want 3", v)
	}
}
