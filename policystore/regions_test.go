package policystore

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// addPeer adds a peer that is named after the node, and adopts a naming key.
func (n *testNode) addPeer(action string) error {
	_, err := n.ChangeRegions(within(n.c.t, long), Origin{}, action, func(r *weirv1.StoredRegions) error {
		r.Peers, r.NamingKey = append(r.Peers, &weirv1.RegionPeer{Name: n.id}), bytes.Repeat([]byte{7}, 16)
		return nil
	})
	return err
}

func TestRegionsAndTheirNamingKeyOutliveTheQuorum(t *testing.T) {
	bubble.Run(t, testRegionsAndTheirNamingKeyOutliveTheQuorum)
}

func testRegionsAndTheirNamingKeyOutliveTheQuorum(t *testing.T) {
	nodes := newTestCluster(t).voters(3)
	follower := nodes[1]
	follower.mustApply(change(Document{Text: "domain: shop\n" +
		"policies: [{name: p, global: true, key: [user], limits: [{algorithm: token_bucket, rate: 5/minute}]}]"}))
	limit := func(n *testNode) []bucket.Hash { return slices.Collect(maps.Keys(n.Policies().GlobalRules())) }
	before := limit(follower)
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() {
			if err := n.addPeer("regions.join"); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	after := limit(follower)
	if slices.Equal(before, after) {
		t.Fatal("a new naming key has left the hash of a global limit as it was")
	}
	has := func(n *testNode) bool { return len(n.Regions().GetPeers()) == 3 && slices.Equal(limit(n), after) }
	eventually(t, "all changes at all nodes", func() bool { return has(nodes[0]) && has(nodes[1]) && has(nodes[2]) })
	paths := map[string]string{"a restart": follower.path, "a restore": filepath.Join(volume.InMemory(t), "restored")}
	if err := Restore(paths["a restore"], follower.id, follower.State(), 0); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.stop()
	}
	for _, lost := range []string{"last-good", "raft"} {
		path := volume.InMemory(t)
		if err := errors.Join(os.CopyFS(path, os.DirFS(follower.path)), os.RemoveAll(filepath.Join(path, lost))); err != nil {
			t.Fatal(err)
		}
		withSurvivor(t, path, (*Survivor).Recover)
		paths["a recovery without "+lost] = path
	}
	for what, path := range paths {
		if !has(newTestCluster(t).start(follower.id, path)) {
			t.Errorf("%s has lost peers or the naming key", what)
		}
	}
}

func TestRegionsChangeOnceIfProposedAgain(t *testing.T) {
	bubble.Run(t, testRegionsChangeOnceIfProposedAgain)
}

func testRegionsChangeOnceIfProposedAgain(t *testing.T) {
	n := newTestCluster(t).lone("")
	for i, step := range []struct {
		id      byte
		version uint64
		keySize int
		want    error
	}{{1, 1, 16, nil}, {2, 1, 16, ErrStale}, {2, 2, 15, ErrInvalid}, {2, 2, 16, nil}, {1, 1, 16, nil}} {
		r := &weirv1.StoredRegions{Version: step.version, NamingKey: make([]byte, step.keySize)}
		res, err := n.proposeLocal(within(t, long), &Change{Origin: Origin{ID: state.ID{step.id}}, Regions: &weirv1.ChangeRegions{Regions: r}})
		if err != nil || !errors.Is(res.Err(), step.want) {
			t.Errorf("step %d: %v, %v, want %v", i, err, res.Err(), step.want)
		}
	}
	if st := n.State(); st.Regions.GetVersion() != 2 || st.Version != 0 {
		t.Errorf("the versions of regions and policies are %d and %d, want 2 and 0", st.Regions.GetVersion(), st.Version)
	}
}
