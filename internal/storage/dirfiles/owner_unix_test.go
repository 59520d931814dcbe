//go:build unix

package dirfiles

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRestoreChangesOnlyWeirsOwnFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can change owners")
	}
	const nobody = 65534
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "secret")
	in := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(os.Chown(dir, nobody, nobody), os.Mkdir(in("raft"), 0o700), os.WriteFile(outside, nil, 0o600),
		os.Symlink(outside, in("stats")), os.Link(outside, in("counts")))
	want := map[string]uint32{"node.json": nobody, "last-good.tmp": nobody, "raft/raft.db": nobody, "data.key": 0}
	for name := range want {
		err = errors.Join(err, os.WriteFile(in(name), nil, 0o600))
	}
	if err = errors.Join(err, OwnerOf(dir).Restore(dir)); err != nil {
		t.Fatal(err)
	}
	want["raft"], want["stats"], want["counts"] = nobody, 0, 0
	for name, uid := range want {
		if info, err := os.Stat(in(name)); err != nil || stat(info).Uid != uid {
			t.Errorf("%s does not belong to user %d (%v)", name, uid, err)
		}
	}
}
