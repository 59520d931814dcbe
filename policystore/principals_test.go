package policystore

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

// mustChange makes a change of principals. Unless that names a key, it gets a new one, which is returned.
func (n *testNode) mustChange(c auth.Change) (key string) {
	n.c.t.Helper()
	if c.KeyID == "" {
		text, k, _ := auth.NewKey(rand.Reader)
		key, c.KeyID, c.KeyHash = text, k.ID, k.Hash
	}
	if _, err := n.ChangePrincipals(within(n.c.t, long), Origin{Actor: "ann"}, &c); err != nil {
		n.c.t.Fatal(err)
	}
	return key
}

// login returns the principal of a key at this node, or why there is none.
func (n *testNode) login(key string) string {
	t, known := n.Principals()
	if !known {
		return "not known yet"
	}
	caller, bad := t.ByKey(key, 0)
	if bad != nil {
		return string(bad.Reason)
	}
	return caller.Name
}

func TestPrincipalsOutliveTheQuorum(t *testing.T) { bubble.Run(t, testPrincipalsOutliveTheQuorum) }

func testPrincipalsOutliveTheQuorum(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	leader, follower := nodes[0], nodes[1]
	old := follower.mustChange(auth.Change{Action: auth.Bootstrap, Name: "admin"})
	if got := follower.login(old); got != "not known yet" {
		t.Errorf("a node that may still be reading the log says %s", got)
	}
	list := members("n1", "n2", "n3")
	for _, n := range nodes {
		list[slices.IndexFunc(list, func(m ring.Member) bool { return m.ID == n.id })].Boot = n.cfg.Boot
	}
	if _, err := leader.ChangeTable(within(t, long), leader.Table().Next(list, ring.Place(list), ring.Avoid{}).Change); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the key at all nodes", func() bool { return follower.login(old) == "admin" && nodes[2].login(old) == "admin" })
	key := follower.mustChange(auth.Change{Action: auth.RotateKey, Name: "admin"})
	wantKeys := func(what string, n *testNode) {
		t.Helper()
		if got := n.login(old) + " " + n.login(key); got != "revoked admin" {
			t.Errorf("%s: the keys give %s, want revoked admin", what, got)
		}
	}
	wantKeys("when the change returns", follower)
	was := follower.State()
	for _, n := range nodes {
		n.stop()
	}
	for _, lost := range []string{"last-good", "raft"} {
		path := volume.InMemory(t)
		if err := errors.Join(os.CopyFS(path, os.DirFS(follower.path)), os.RemoveAll(filepath.Join(path, lost))); err != nil {
			t.Fatal(err)
		}
		withSurvivor(t, path, (*Survivor).Recover)
		wantKeys("recovered without "+lost, newTestCluster(t).start(follower.id, path))
	}
	wantKeys("restarted without a quorum", newTestCluster(t).start(follower.id, follower.path))

	path := filepath.Join(volume.InMemory(t), "restored")
	if err := Restore(path, "n9", was, 0); err != nil {
		t.Fatal(err)
	}
	c = newTestCluster(t)
	restored := c.leader(c.start("n9", path))
	if got := restored.login(key); got != "unknown" {
		t.Errorf("a restored cluster says %s to an earlier key, want unknown", got)
	}
	restored.mustChange(auth.Change{Action: auth.Bootstrap, Name: "admin"})
}
