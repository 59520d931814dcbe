package migrate

import (
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/policystore/datadir"
)

// Dir migrates what a directory holds in older formats. snapshots are those of raft in it. If a newer
// release wrote one of the files, nothing is changed and the error wraps a [format.NewerError].
//
// Dir reports damage only in files that it has to migrate. The readers of the others report theirs.
func Dir(dir *datadir.Dir, snapshots raft.SnapshotStore, log *slog.Logger) error {
	bundle, _ := dir.Bundle()
	if err := format.CheckState(bundle); err != nil {
		return fmt.Errorf("the last-good bundle %s: %w", dir.BundleFile(), err)
	}
	snapshot, unreadable := newestSnapshot(snapshots)
	if err := format.CheckState(snapshot.state); err != nil {
		return fmt.Errorf("raft's snapshot %s in %s: %w", snapshot.ID, dir.RaftFolder(), err)
	}
	version, err := logVersion(dir.RaftLog())
	if err != nil || unreadable != nil {
		return nil // the node will not start, and its release can still open the directory
	}
	if err := format.Check(version, format.Log); err != nil {
		return fmt.Errorf("raft's log %s: %w", dir.RaftLog(), err)
	}
	if version == 1 {
		if err := migrateLog(dir, snapshot); err != nil {
			return fmt.Errorf("migrate %s from the format of release v0.1.0: %w", dir.RaftLog(), err)
		}
		log.Info("raft's log was migrated from the format of release v0.1.0", "file", dir.RaftLog())
	}
	if err := dir.MarkMigrated(); err != nil {
		return err
	}
	if isState0(snapshot.state) {
		if err := snapshot.migrate(dir, snapshots); err != nil {
			return fmt.Errorf("migrate raft's snapshot %s in %s: %w", snapshot.ID, dir.RaftFolder(), err)
		}
	}
	if isState0(bundle) {
		if err := migrateBundle(dir, bundle); err != nil { // the log has all that it has
			log.Warn("the last-good bundle is not migrated", "file", dir.BundleFile(), "err", err, condition.Event)
		}
	}
	return nil
}

func migrateBundle(dir *datadir.Dir, old []byte) error {
	migrated, err := migrateState(old)
	if err != nil {
		return err
	}
	return dir.SaveBundle(migrated)
}
