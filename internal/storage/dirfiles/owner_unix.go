//go:build unix

package dirfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// An Owner is the user for whom root works in a data directory. The zero Owner stands for the process's own user.
type Owner struct{ uid, gid uint32 }

// OwnerOf returns the owner of the directory's node.json, or else of the directory, if root asks and that is another user.
func OwnerOf(path string) Owner {
	if os.Geteuid() != 0 {
		return Owner{}
	}
	for _, file := range []string{filepath.Join(path, metaFile), path} {
		if info, err := os.Stat(file); err == nil && stat(info).Uid != 0 {
			return Owner{stat(info).Uid, stat(info).Gid}
		}
	}
	return Owner{}
}

// Restore gives the owner those of weir's files that belong to root. It leaves files with several hard links alone,
// because the owner may have linked one from elsewhere.
func (o Owner) Restore(path string) error {
	if o == (Owner{}) {
		return nil
	}
	root, err := os.OpenRoot(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // nothing is buffered
	return walkOwn(root.FS(), func(name string, info fs.FileInfo) error {
		plain := info.IsDir() || (info.Mode().IsRegular() && stat(info).Nlink == 1)
		if !plain || stat(info).Uid != 0 {
			return nil
		}
		// In a container, root may lack the right to change owners. It then could not read another user's files either.
		err := root.Lchown(name, int(o.uid), int(o.gid))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%w: run chown -R %s: %s", err, userName(o.uid), path)
		}
		return nil
	})
}

// CheckAccess returns an error that names the owner if this process may not use a data directory, or one of weir's files
// in it, because it belongs to another user.
func CheckAccess(path string, write bool) error {
	self, mode := uint32(os.Geteuid()), uint32(unix.R_OK)
	if write {
		mode |= unix.W_OK
	}
	foreign := func(file string, info fs.FileInfo) bool {
		return stat(info).Uid != self && errors.Is(unix.Access(file, mode), unix.EACCES)
	}
	dir, err := os.Stat(path)
	if err != nil {
		return nil //nolint:nilerr // opening it makes the directory, or reports the error
	}
	refusal := func(file string, info fs.FileInfo) error {
		me, owner := userName(self), userName(stat(info).Uid)
		remedy := fmt.Sprintf("run weir as %s, or run chown -R %s: %s if the node is to run as %[2]s", owner, me, path)
		if stat(dir).Uid == self {
			remedy = fmt.Sprintf("run chown -R %s: %s as root", me, path)
		}
		return fmt.Errorf("%s belongs to user %s, and user %s may not use it: %s", file, owner, me, remedy)
	}
	if foreign(path, dir) {
		return refusal(path, dir)
	}
	return walkOwn(os.DirFS(path), func(name string, info fs.FileInfo) error {
		// logrotate may have made the older files of a log, and the audit log reports its own failures.
		isLog := strings.Contains(name, ".jsonl")
		if file := filepath.Join(path, name); !isLog && foreign(file, info) {
			return refusal(file, info)
		}
		return nil
	})
}

func stat(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// userName returns the name of a user, or its number if it has none.
func userName(uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
