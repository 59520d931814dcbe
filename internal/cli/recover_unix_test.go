//go:build unix

package cli

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

// walk calls visit for a directory and all that is in it.
func walk(t *testing.T, dir string, visit func(path string, info fs.FileInfo)) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			visit(path, info)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRecoverKeepsTheOwnerAndItsDryRunWritesNothing(t *testing.T) {
	bubble.Run(t, testRecoverKeepsTheOwnerAndItsDryRunWritesNothing)
}

func testRecoverKeepsTheOwnerAndItsDryRunWritesNothing(t *testing.T) {
	c := nodetest.Start(t, 3)
	dir := c.Nodes[0].Config.DataDir
	weir(t, "cluster", "recover", "--dry-run", "--data-dir", dir).want(t, exitError, "is in use")
	for _, n := range c.Nodes {
		c.Kill(n)
	}
	owner := os.Geteuid()
	if owner == 0 {
		owner = 65534
		walk(t, dir, func(path string, _ fs.FileInfo) {
			if err := os.Chown(path, owner, owner); err != nil {
				t.Fatal(err)
			}
		})
	}
	files := func() map[string]string {
		all := map[string]string{}
		walk(t, dir, func(path string, info fs.FileInfo) {
			content, _ := os.ReadFile(path) // a folder has none
			all[path] = fmt.Sprintf("%v %x", info.ModTime(), sha256.Sum256(content))
			if uid := info.Sys().(*syscall.Stat_t).Uid; int(uid) != owner {
				t.Errorf("%s belongs to user %d, want %d", path, uid, owner)
			}
		})
		return all
	}
	before := files()
	weir(t, "cluster", "recover", "--dry-run", "--data-dir", dir).want(t, exitOK, "becomes the only voter")
	if after := files(); !maps.Equal(before, after) {
		t.Errorf("the dry run changed the directory from %v to %v", before, after)
	}
	weir(t, "cluster", "recover", "--yes", "--data-dir", dir).want(t, exitOK, "recovered: ")
	files()
}
