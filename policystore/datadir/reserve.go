package datadir

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/weir-io/weir/internal/file/atomicfile"
)

// The reserve is a file that holds disk space for raft's log, enough for some hundred changes of the table.
const (
	reserveFile  = "reserve"
	reserveBytes = 4 << 20
)

// Reserve sets disk space aside for raft's log, unless that is done already. It fails if less than the same amount
// would stay free.
func (d *Dir) Reserve() error {
	path := filepath.Join(d.path, reserveFile)
	if info, err := os.Stat(path); err == nil && info.Size() == reserveBytes {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{}), 2*reserveBytes) // a file system may compress zeros away
	if err = errors.Join(err, f.Truncate(reserveBytes), f.Close()); err != nil {
		d.FreeReserve()
	}
	return err
}

// FreeReserve gives the reserved space back to the file system, and reports whether there was any.
func (d *Dir) FreeReserve() bool {
	if os.Remove(filepath.Join(d.path, reserveFile)) != nil {
		return false
	}
	_ = atomicfile.SyncFolder(d.path) // a journal frees the blocks at its next commit, which this only hastens
	return true
}
