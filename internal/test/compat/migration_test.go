//go:build slow

package compat

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/weir-io/weir/internal/storage/migrate"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/state"
)

// first is the release whose directories need a migration.
const first release = "v0.1.0"

// migrated migrates a directory if that is still to be done, and returns what it holds then: the newest
// snapshot, the entries, and the policies of the bundle.
func migrated(t *testing.T, path string) string {
	t.Helper()
	dir, err := datadir.Open(path, "")
	must(t, err)
	defer func() { must(t, dir.Close()) }()
	snapshots, err := raft.NewFileSnapshotStore(dir.RaftFolder(), 2, io.Discard)
	must(t, err)
	must(t, migrate.Dir(dir, snapshots, slog.New(slog.DiscardHandler)))

	var holds strings.Builder
	kept, err := snapshots.List()
	must(t, err)
	var covered uint64
	if len(kept) > 0 {
		meta, content, err := snapshots.Open(kept[0].ID)
		must(t, err)
		raw, err := io.ReadAll(content)
		must(t, errors.Join(err, content.Close()))
		_, err = state.Decode(raw)
		must(t, err)
		covered = meta.Index
		fmt.Fprintln(&holds, meta.Index, meta.Term, meta.Configuration, string(raw))
	}
	store, err := raftboltdb.NewBoltStore(dir.RaftLog())
	must(t, err)
	defer func() { must(t, store.Close()) }()
	log := raftdisk.New(raftdisk.Bolt{BoltStore: store})
	must(t, log.Check(covered))
	for entry := (raft.Log{Index: covered}); log.GetLog(entry.Index+1, &entry) == nil; {
		fmt.Fprintln(&holds, entry.Index, entry.Term, entry.Type, string(entry.Data))
	}
	raw, err := dir.Bundle()
	must(t, err)
	bundle, err := state.Decode(raw)
	must(t, err)
	fmt.Fprintln(&holds, dir.ClusterID(), dir.Votes(), bundle.Identity, bundle.Version, bundle.Hash())
	return holds.String()
}

// listing returns the names, sizes and times of all files below a folder that others may be changing.
func listing(dir string) string {
	var all strings.Builder
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil // it was renamed
		}
		if info, err := d.Info(); err == nil {
			fmt.Fprintln(&all, path, info.Size(), info.ModTime().UnixNano())
		}
		return nil
	})
	return all.String()
}

// A node is killed at the first change of its directory that the test sees, the next time at the second, and
// so on. What the following start makes of the directory is always what an undisturbed migration makes.
func TestMigrationSurvivesKills(t *testing.T) {
	if !*slowBuilds { // `make compat` runs it alone, so that it sees as many changes as it can
		t.Parallel()
	}
	binary := thisTree.binary(t)
	for _, name := range []string{"three", "three-compacted"} { // n2 has a snapshot in the second
		t.Run(name, func(t *testing.T) {
			recorded, _ := sceneNamed(name).unpack(t, first)
			from := os.DirFS(filepath.Join(recorded, "n2"))
			p := newCluster(t, volume.InMemory(t), 3)[1] // alone, it elects no leader and appends nothing
			must(t, os.CopyFS(p.Dir, from))
			want := migrated(t, p.Dir)
			for changes, done := 1, false; !done; changes++ {
				must(t, errors.Join(os.RemoveAll(p.Dir), os.RemoveAll(p.Log), os.CopyFS(p.Dir, from)))
				seen, end := listing(p.Dir), time.Now().Add(poll.Patience)
				p.Launch(binary)
				for left := changes; left > 0 && !done; {
					if now := listing(p.Dir); now != seen {
						seen, left = now, left-1
					}
					if done = strings.Contains(seen, "written-"); time.Now().After(end) { // the mark follows the migration
						t.Fatal("the node does not open its log")
					}
				}
				process.Stop(syscall.SIGKILL, p)
				if killedAt := listing(p.Dir); migrated(t, p.Dir) != want {
					t.Fatalf("the migration has another result after a kill at\n%s", killedAt)
				}
				if done {
					t.Logf("%d kills", changes)
				}
			}
		})
	}
}

// A log that cannot be migrated is left as it is, with snapshot and bundle.
func TestFailedMigrationChangesNothing(t *testing.T) {
	t.Parallel()
	dir, _ := sceneNamed("one-compacted").unpack(t, first)
	p := newCluster(t, dir, 1)[0]
	must(t, os.MkdirAll(filepath.Join(p.Dir, "raft/raft.db.new/in-the-way"), 0o700))
	before := contents(t, p.Dir)
	p.Launch(thisTree.binary(t))
	p.AwaitFailure("the log is left as it is")
	unchanged(t, p.Dir, before, "node.json", "lock")
	t.Run("its release opens it", func(t *testing.T) { start(first.binary(t), p) })
}

// Release v0.2.0 took the directories of v0.1.0 for damaged, rewrote node.json, and advised to move raft's
// folder away. With that folder back in its place, all is there.
func TestMigrationAfterAFailedUpgrade(t *testing.T) {
	t.Parallel()
	dir, rec := sceneNamed("one").unpack(t, first)
	p, between := newCluster(t, dir, 1)[0], release("v0.2.0").binary(t)
	p.Launch(between)
	p.AwaitFailure("damaged")
	folder, away := filepath.Join(p.Dir, "raft"), filepath.Join(dir, "away")
	must(t, os.Rename(folder, away))
	p.Launch(between)
	poll.Eventually(t, "a start without the log", poll.True(func() bool { return strings.Contains(p.Logged(), "node started") }))
	process.Stop(syscall.SIGKILL, p)
	must(t, errors.Join(os.RemoveAll(folder), os.Rename(away, folder)))

	c := &reopened{t: t, dir: dir, rec: rec}
	c.start(1)
	rec.awaitAnswers(t, c.conns[0], rec.Questions)
	must(t, rec.historyAt(t, c.conns[0], false))
}

// Release v0.1.0 would misread a migrated log and run without policies. It refuses the directory.
func TestFirstReleaseRefusesAMigratedDirectory(t *testing.T) {
	t.Parallel()
	dir, _ := sceneNamed("one").unpack(t, first)
	p, old := newCluster(t, dir, 1)[0], first.binary(t)
	migrated(t, p.Dir)
	before := contents(t, p.Dir)
	p.Launch(old)
	p.AwaitFailure("node.json")
	unchanged(t, p.Dir, before, "lock")
}

func TestNodeOfTheFirstReleaseIsNamed(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, volume.InMemory(t), 3)
	nodes[0].Launch(first.binary(t))
	nodes[1].Launch(thisTree.binary(t))
	const want = "runs release v0.1.0 of weir, which cannot run beside this one"
	poll.Eventually(t, "/readyz and the log to name the release", func() error {
		if err := nodes[1].ready(); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(nodes[1].Logged(), want) {
			return fmt.Errorf("/readyz says %w", err)
		}
		return nil
	})
}

// contents returns the files below a folder by their relative paths.
func contents(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[path], err = os.ReadFile(filepath.Join(dir, path))
		}
		return err
	}))
	return files
}

// unchanged fails the test if a folder has other files than before, except for some.
func unchanged(t *testing.T, dir string, before map[string][]byte, except ...string) {
	t.Helper()
	now := contents(t, dir)
	for _, path := range except {
		before[path] = now[path]
	}
	for path, content := range before {
		if after, there := now[path]; !there || !bytes.Equal(after, content) {
			t.Errorf("%s was changed or removed", path)
		}
	}
	if len(now) != len(before) {
		t.Errorf("there are %d files, want %d", len(now), len(before))
	}
}
