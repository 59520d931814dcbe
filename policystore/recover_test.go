package policystore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/policystore/datadir"
)

// withSurvivor runs f on the directory of a stopped node.
func withSurvivor(t *testing.T, path string, f func(*Survivor) error) {
	t.Helper()
	s, err := OpenSealedSurvivor(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	if err := f(s); err != nil {
		t.Fatal(err)
	}
}

// A follower of three goes on alone, wherever the recovery is interrupted and whatever it has lost.
func TestRecover(t *testing.T) { bubble.Run(t, testRecover) }

func testRecover(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	leader, follower := nodes[0], nodes[1]
	leader.mustList("n1", "n2", "n3")
	leader.mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	if err := follower.group.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	leader.mustApply(change(documentOf("shop", "b")))
	agree(t, nodes...)
	eventually(t, "version 2 in force", func() bool { return follower.Policies().Version == 2 })
	follower.stop()
	leader.mustList("n1", "n2") // the survivor misses an epoch
	was := leader.State()
	for _, n := range nodes {
		n.stop()
	}
	interrupted := func(then func(*datadir.Dir) error) func(*Survivor) error {
		return func(s *Survivor) error {
			if err := s.begin(); err != nil {
				return err
			}
			return then(s.dir)
		}
	}
	for name, tt := range map[string]struct {
		lost    string // file or folder
		recover func(*Survivor) error
	}{
		"whole":                  {"", (*Survivor).Recover},
		"without the bundle":     {"last-good", (*Survivor).Recover},
		"without the log":        {"raft", (*Survivor).Recover},
		"killed once decided":    {"", interrupted(func(*datadir.Dir) error { return nil })},
		"killed while it erases": {"", interrupted(func(d *datadir.Dir) error { return os.RemoveAll(filepath.Join(d.RaftFolder(), "snapshots")) })},
		"killed before the end": {"", interrupted(func(d *datadir.Dir) error {
			raw, _ := d.Recovery()
			if err := finishRecovery(d); err != nil {
				return err
			}
			return d.BeginRecovery(raw)
		})},
	} {
		bubble.Step(t, name, func(t *testing.T) {
			path := volume.InMemory(t)
			if err := os.CopyFS(path, os.DirFS(follower.path)); err != nil {
				t.Fatal(err)
			}
			if tt.lost != "" {
				if err := os.RemoveAll(filepath.Join(path, tt.lost)); err != nil {
					t.Fatal(err)
				}
			}
			withSurvivor(t, path, func(s *Survivor) error {
				if s.OnlyVoter() {
					t.Error("one of three is taken for the only voter")
				}
				return tt.recover(s)
			})
			c := newTestCluster(t)
			n := c.leader(c.start(follower.id, path))
			n.wantInForce("b", "")
			st, table := n.State(), n.Table()
			if n.ClusterID() != was.Identity.Cluster || n.dir.ClusterID() != n.ClusterID() || st.Identity.Secret != was.Identity.Secret {
				t.Errorf("cluster %s, in the data dir %s: want id and secret of %s", n.ClusterID(), n.dir.ClusterID(), was.Identity.Cluster)
			}
			if !lineage.Supersedes(n.ClusterName(), was.Identity.Name()) {
				t.Errorf("the name %s does not shut former members out", n.ClusterName())
			}
			if len(table.Members) != 1 || table.Owned(n.id) != len(table.Rows) || table.Rows[0].Since <= was.Table.Epoch {
				t.Errorf("members %v, row %+v: want one owner of all since an epoch above %d", table.Members, table.Rows[0], was.Table.Epoch)
			}
			n.mustApply(change(documentOf("shop", "c")))
			n.stop()
			withSurvivor(t, path, func(s *Survivor) error {
				if !s.OnlyVoter() || s.State.Version != 3 || len(s.State.History) != 3 {
					t.Errorf("afterwards: servers %v, version %d, %d revisions", s.Servers, s.State.Version, len(s.State.History))
				}
				return nil
			})
		})
	}
}

func TestRecoverRefusals(t *testing.T) { bubble.Run(t, testRecoverRefusals) }

func testRecoverRefusals(t *testing.T) {
	refused := func(path, want string) {
		t.Helper()
		if _, err := OpenSealedSurvivor(path, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("OpenSealedSurvivor: %v, want %q", err, want)
		}
	}
	c := newTestCluster(t)
	missing := filepath.Join(t.TempDir(), "missing")
	refused(missing, "no data dir")
	if _, err := os.Stat(missing); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing directory was made, or the error is wrong: %v", err)
	}
	fresh := c.start("n2", volume.InMemory(t))
	fresh.stop()
	refused(fresh.path, "no state of a cluster")
	n := c.lone(volume.InMemory(t))
	refused(n.path, "in use")
	if err := n.dir.Supersede(lineage.Next(n.ClusterName(), 1)); err != nil {
		t.Fatal(err)
	}
	n.stop()
	refused(n.path, "recovered without it")
	if _, err := c.tryStart(n.id, n.path); !strings.Contains(fmt.Sprint(err), "recovered without it") {
		t.Errorf("start of a former member: %v", err)
	}
}
