package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/dirfiles"
)

// The files that the recovery of a cluster leaves in data directories.
const (
	recoveryFile   = "recovery"   // the state that a recovery goes on from, until the directory has taken it over
	supersededFile = "superseded" // the name of the cluster that was recovered without this node
)

// OpenExistingSealed is OpenSealed for a directory that a node has used. It makes none.
func OpenExistingSealed(path string, keys *seal.Keys) (*Dir, error) {
	if err := dirfiles.CheckAccess(path, true); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(path, metaFile)); err != nil {
		return nil, fmt.Errorf("%s is no data dir of a node: %w: give the --data-dir that the node ran with", path, err)
	}
	return OpenSealed(path, "", keys)
}

// ClusterName returns the name that the cluster has among its nodes: its id, with a suffix if it was recovered.
func (d *Dir) ClusterName() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.meta.ClusterID
}

// BeginRecovery stores the state that a recovery goes on from. From then on, Recovery returns it until EndRecovery.
func (d *Dir) BeginRecovery(state []byte) error {
	return d.writeSealed(recoveryFile, state)
}

// Recovery returns the state of a recovery that has not ended, nil if there is none.
func (d *Dir) Recovery() ([]byte, error) { return d.readSealed(recoveryFile) }

// EndRecovery ties the directory to the cluster's new name, lets it vote, and drops the state of BeginRecovery.
func (d *Dir) EndRecovery(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.meta
	next.ClusterID, next.NoVote = name, false
	if err := errors.Join(atomicfile.SyncFolder(d.RaftFolder()), d.save(next)); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(d.path, recoveryFile)); err != nil {
		return err
	}
	return atomicfile.SyncFolder(d.path) // if the file came back, it would replace a newer log
}

// Supersede notes that the directory's cluster was recovered without this node, and has a new name.
func (d *Dir) Supersede(name string) error {
	return atomicfile.Write(filepath.Join(d.path, supersededFile), []byte(name+"\n"))
}

// Superseded returns the name that Supersede has noted, empty if there is none.
func (d *Dir) Superseded() string {
	raw, _ := smallfile.Read(filepath.Join(d.path, supersededFile)) // without it, the node learns the name again
	if name := strings.TrimSpace(string(raw)); lineage.Supersedes(name, d.ClusterName()) {
		return name
	}
	return ""
}
