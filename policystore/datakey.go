package policystore

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
)

// sealDir rewrites all that a directory holds with its first data key, if it has one. Each file is replaced as a
// whole, so sealDir may be interrupted at any point and called again. A damaged log is left as it is.
func sealDir(dir *datadir.Dir, log *slog.Logger) error {
	if dir.Keys() == nil {
		return nil
	}
	var g group
	if _, _, _, err := g.openStores(&Config{Dir: dir, Log: log}); err != nil {
		return errors.Join(err, g.closeStores())
	}
	if err := errors.Join(g.reseal(dir, log), g.closeStores()); err != nil {
		return fmt.Errorf("encrypt the data dir with the first key of --data-key: %w: nothing is lost; "+
			"keep all keys, make room on the disk if it is full, and start again", err)
	}
	log.Info("the data dir is encrypted, and needs no other data key", "key_id", dir.Keys().First())
	return nil
}

// reseal rewrites a directory whose stores are open and checked.
func (g *group) reseal(dir *datadir.Dir, log *slog.Logger) error {
	snapshots, err := openSnapshots(dir, log)
	if err != nil {
		return err
	}
	kept, err := snapshots.List()
	if err != nil {
		return err
	}
	var covered uint64
	if len(kept) > 0 {
		covered = kept[0].Index
	}
	if err := dir.BeginSealing(); err != nil {
		return err
	}
	if err := raftdisk.Reseal(raftdisk.Bolt{BoltStore: g.bolt, Dir: dir, Mark: g.mark}, covered); err != nil {
		return fmt.Errorf("%s: %w", dir.RaftLog(), err)
	}
	if err := snapshots.Reseal(); err != nil {
		return err
	}
	return dir.FinishSealing()
}
