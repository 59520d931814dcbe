package policystore

import (
	"bytes"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/policystore/datadir"
)

var (
	oldKeys  = seal.New("old.key", keyring.Key{1})
	bothKeys = seal.New("both.key", keyring.Key{2}, keyring.Key{1})
	newKeys  = seal.New("new.key", keyring.Key{2})
)

const marker = "marker-of-a-policy"

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filesOf returns the files below a folder by their relative names.
func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(content)
		return err
	}))
	return files
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		noError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		noError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
}

// wantOnlyKey fails if a file has the marker, the cluster's secret, or an envelope of the old key in place of the new.
func wantOnlyKey(t *testing.T, n *testNode, keys *seal.Keys) {
	t.Helper()
	secret := n.State().Identity.Secret
	unwanted := []string{marker, string(secret[:])}
	if keys.First() != oldKeys.First() {
		unwanted = append(unwanted, string(oldKeys.Seal("", nil)[:18]))
	}
	for name, content := range filesOf(t, n.path) {
		for _, text := range unwanted {
			if strings.Contains(content, text) {
				t.Errorf("keys %v: %s has %q", keys, name, text)
			}
		}
	}
}

// marked returns a stopped node that has the marker in its bundle, two snapshots and its log.
func marked(t *testing.T, c *testCluster) *testNode {
	n := c.lone(volume.InMemory(t))
	for i := range 3 {
		n.mustApply(change(documentOf("shop", marker+strings.Repeat("s", i))))
		if i < 2 {
			noError(t, n.group.raft.Snapshot().Error())
		}
	}
	n.stop()
	return n
}

// restartWith starts a stopped node with keys, wants it to lead with all policies, and stops it.
func restartWith(t *testing.T, c *testCluster, n *testNode, keys *seal.Keys) {
	t.Helper()
	c.keys = map[string]*seal.Keys{n.id: keys}
	next := c.leader(c.start(n.id, n.path))
	eventually(t, "the log to be applied", func() bool { return next.applied.Load().Version == 3 })
	if next.group.mark.Restored() {
		t.Errorf("keys %v: the log counts as restored", keys)
	}
	next.stop()
	wantOnlyKey(t, next, keys)
}

func TestDataKeyIsTurnedOnAndRotated(t *testing.T) { bubble.Run(t, testDataKeyIsTurnedOnAndRotated) }

func testDataKeyIsTurnedOnAndRotated(t *testing.T) {
	c := newTestCluster(t)
	n := marked(t, c)
	writeFiles(t, n.path, map[string]string{
		"last-good.tmp": marker, "recovery.tmp": marker, "counts.new": marker, "counts": marker,
		"raft/raft.db.new": marker, "raft/snapshots/1-1-1.tmp/state.bin": marker,
	})
	for _, keys := range []*seal.Keys{oldKeys, bothKeys, newKeys} {
		restartWith(t, c, n, keys)
	}
}

// A process that dies amid a rotation leaves each file with the old or the new key, and maybe both snapshots.
func TestInterruptedRotationGoesOn(t *testing.T) { bubble.Run(t, testInterruptedRotationGoesOn) }

func testInterruptedRotationGoesOn(t *testing.T) {
	c := newTestCluster(t)
	n := marked(t, c)
	restartWith(t, c, n, oldKeys)
	before := filesOf(t, n.path)
	for _, late := range []string{"last-good", "raft/snapshots/", "node.json"} {
		restartWith(t, c, n, bothKeys)
		old := maps.Clone(before)
		maps.DeleteFunc(old, func(name, _ string) bool { return !strings.HasPrefix(name, late) })
		writeFiles(t, n.path, old)
	}
	restartWith(t, c, n, bothKeys)
	restartWith(t, c, n, newKeys)
}

// Whichever file needs a key that is missing, the error says so and no data is changed.
func TestMissingKeyIsNoDamage(t *testing.T) { bubble.Run(t, testMissingKeyIsNoDamage) }

func testMissingKeyIsNoDamage(t *testing.T) {
	c := newTestCluster(t)
	c.keys = map[string]*seal.Keys{"n1": oldKeys}
	n := marked(t, c)
	plain := `{"format": 2, "node_id": "n1"}`
	for _, tt := range []struct{ remove, names string }{{"", "last-good"}, {"last-good", "node.json"}, {"", "state.bin"}, {"raft/snapshots", "raft.db"}} {
		if tt.remove != "" {
			noError(t, os.RemoveAll(filepath.Join(n.path, tt.remove)))
		}
		if tt.names == "state.bin" {
			writeFiles(t, n.path, map[string]string{"node.json": plain})
		}
		for _, keys := range []*seal.Keys{nil, newKeys} {
			before := filesOf(t, n.path)
			c.keys["n1"] = keys
			_, started := c.tryStart("n1", n.path)
			_, recovered := OpenSealedSurvivor(n.path, keys)
			for _, err := range []error{started, recovered} {
				if !seal.LacksKey(err) || !strings.Contains(err.Error(), tt.names) || strings.Contains(err.Error(), "damaged") {
					t.Errorf("keys %v: %v; want a KeyError about %s", keys, err, tt.names)
				}
			}
			after := filesOf(t, n.path)
			for _, name := range []string{"node.json", "lock"} {
				after[name] = before[name]
			}
			if tt.names == "raft.db" { // bolt commits an empty transaction when it opens a file
				after["raft/raft.db"] = before["raft/raft.db"]
			}
			if !maps.Equal(after, before) {
				t.Errorf("keys %v: files were changed for the key of %s", keys, tt.names)
			}
		}
	}
	restartWith(t, c, n, oldKeys)
}

func TestCopyOfALogStaysRestoredWithANewKey(t *testing.T) {
	bubble.Run(t, testCopyOfALogStaysRestoredWithANewKey)
}

func testCopyOfALogStaysRestoredWithANewKey(t *testing.T) {
	c := newTestCluster(t)
	dir, err := datadir.OpenSealed(backup(t, marked(t, c)), "", newKeys)
	noError(t, err)
	noError(t, sealDir(dir, slog.New(slog.DiscardHandler)))
	noError(t, dir.Close())
	if _, err := os.Stat(filepath.Join(dir.RaftFolder(), "restored")); err != nil {
		t.Errorf("the copy would vote: %v", err)
	}
}

// Nodes with different keys and without one exchange entries and snapshots, and one of them is recovered.
func TestKeysStayOnTheirNodes(t *testing.T) { bubble.Run(t, testKeysStayOnTheirNodes) }

func testKeysStayOnTheirNodes(t *testing.T) {
	c := newTestCluster(t)
	c.keys = map[string]*seal.Keys{"n1": oldKeys, "n2": newKeys}
	leader := c.lone(volume.InMemory(t))
	leader.mustApply(change(documentOf("shop", marker)))
	conf := leader.group.raft.ReloadableConfig()
	conf.TrailingLogs = 0
	noError(t, leader.group.raft.ReloadConfig(conf))
	noError(t, leader.group.raft.Snapshot().Error())
	keyed, plain := c.start("n2", volume.InMemory(t)), c.start("n3", volume.InMemory(t))
	for _, n := range []*testNode{keyed, plain} {
		noError(t, leader.group.raft.AddNonvoter(raft.ServerID(n.id), raft.ServerAddress(n.addr), 0, 0).Error())
	}
	leader.mustApply(change(documentOf("shop", marker+"s")))
	agree(t, leader, keyed, plain)
	for _, n := range []*testNode{leader, keyed, plain} {
		n.stop()
	}
	wantOnlyKey(t, keyed, newKeys)
	if log, err := os.ReadFile(plain.dir.RaftLog()); !bytes.Contains(log, []byte(marker)) {
		t.Errorf("the log of the node without a key is not plain: %v", err)
	}

	survivor, err := OpenSealedSurvivor(keyed.path, newKeys)
	noError(t, err)
	noError(t, survivor.begin())
	noError(t, survivor.Close())
	wantOnlyKey(t, keyed, newKeys)
	keyed = c.leader(c.start(keyed.id, keyed.path))
	eventually(t, "the recovered policies", func() bool { return keyed.Policies().Version == 2 })
	keyed.stop()
	wantOnlyKey(t, keyed, newKeys)
}
