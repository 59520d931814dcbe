// Package datadir keeps the data directory of a node: its identity (node id, cluster id, last
// boot), raft's folder, and the last-good bundle.
//
// One process uses a directory at a time: [Open] takes its lock. Files are replaced as a
// whole, so that a crash leaves the old one or the new one. The package does not know
// what the bundle or raft's files hold. A [Dir] is safe for concurrent use.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/dirfiles"
)

// The files of a data directory.
const (
	metaFile      = "node.json"  // whose it is
	lockFile      = "lock"       // locked by the process that uses it, which writes its process id there
	bundleFile    = "last-good"  // policies and table that were in force last
	probationFile = "activating" // policy versions that the node has not run with for long
	countsFile    = "counts"     // the local copy of counts
	statsFile     = seal.Stats   // the statistics of checks
	raftFolder    = "raft"       // raft's log and snapshots
	logFile       = "raft.db"    // in raftFolder
	probeFile     = "probe"      // exists while Probe runs
	probeSize     = 1 << 20      // bytes: more than a log entry takes as a rule
)

// A Dir is an open data directory, locked by this process.
type Dir struct {
	path string
	lock *os.File
	keys *seal.Keys // nil = nothing is encrypted
	// owner gets the files that root makes in another user's directory.
	owner dirfiles.Owner

	mu   sync.Mutex
	meta meta // guarded by mu; as it is on disk
}

// meta is the identity of a directory, as metaFile holds it.
type meta struct {
	Format    uint64 `json:"format,omitzero"` // 0 in directories of v0.1.0 and v0.2.0
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id"`       // see ClusterName
	Boot      uint64 `json:"boot"`             // of the newest process
	NoVote    bool   `json:"no_vote,omitzero"` // see SetVotes

	// Boots is a number that release 0215ba2 counted. That release reads no format, but refuses a directory
	// that has a text here.
	Boots any `json:"boots,omitempty"`

	// DataKeys are the ids of the data keys that the directory needs, with blanks between them. A slice would keep
	// programs from comparing a Dir.
	DataKeys string `json:"data_keys,omitempty"`
	// Refusal is a text in an encrypted directory. Release 6bfe06e reads names in any letter case, takes it for
	// Boot, and so refuses the directory before it writes to it.
	Refusal string `json:"BOOT,omitempty"`
}

// inFormat returns m as that of a directory in a format, unless it has a later one.
func (m meta) inFormat(version uint64) meta {
	m.Format, m.Boots = max(m.Format, version), "release v0.1.0 cannot read this directory"
	return m
}

// Open opens or makes a data directory, takes its lock and gives this process a boot, a
// number above those of all processes that used the directory before. nodeID may be empty:
// the directory's is used then. A directory of another node and one that a live process uses
// are refused. So is one of a newer release, before anything is written to it.
func Open(path, nodeID string) (*Dir, error) { return OpenSealed(path, nodeID, nil) }

// OpenSealed is Open with data keys, which may be nil. A directory that needs another key is refused before
// anything is written to it. If root opens another user's directory, that user owns its files again after Close.
func OpenSealed(path, nodeID string, keys *seal.Keys) (*Dir, error) {
	if err := dirfiles.CheckAccess(path, true); err != nil {
		return nil, err
	}
	owner := dirfiles.OwnerOf(path)
	if err := checkFormat(path); err != nil {
		return nil, fmt.Errorf("data dir %s: %w", path, err)
	}
	if err := checkKeys(path, keys); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(path, raftFolder), 0o700); err != nil {
		return nil, fmt.Errorf("data dir %s: %w: give --data-dir a folder that this process may write", path, err)
	}
	lock, err := lockDir(path)
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path, lock: lock, keys: keys, owner: owner}
	if err := d.open(nodeID); err != nil {
		return nil, errors.Join(fmt.Errorf("data dir %s%w", path, err), d.Close())
	}
	if err := owner.Restore(path); err != nil { // a command may be killed while it asks for confirmation
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// checkFormat refuses a directory of a newer release, whose metaFile may differ in all but the format. A
// file that cannot be read is left for open to report.
func checkFormat(path string) error {
	var m struct{ Format uint64 }
	raw, _ := smallfile.Read(filepath.Join(path, metaFile))
	_ = json.Unmarshal(raw, &m)
	return format.Check(m.Format, format.DataDir)
}

// lockDir takes the directory's lock, which ends with the process whatever ends it.
func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data dir %s: take its lock: %w: give --data-dir a folder that this process may write", path, err)
	}
	if err := dirfiles.TryLock(f); err != nil {
		holder, _ := io.ReadAll(io.LimitReader(f, 32)) // empty if it cannot be read
		_ = f.Close()
		if errors.Is(err, dirfiles.ErrLocked) {
			return nil, fmt.Errorf("data dir %s is in use by process %s: stop it or give another --data-dir", path, strings.TrimSpace(string(holder)))
		}
		return nil, fmt.Errorf("data dir %s: take its lock: %w", path, err)
	}
	err = f.Truncate(0)
	if err == nil {
		_, err = fmt.Fprintln(f, os.Getpid())
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("data dir %s: write its lock: %w", path, err)
	}
	return f, nil
}

// open reads the directory's identity and writes the new boot. Its errors continue a message
// that ends with the directory's path.
func (d *Dir) open(nodeID string) error {
	raw, err := smallfile.Read(filepath.Join(d.path, metaFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(filepath.Join(d.path, raftFolder, logFile)); err == nil {
			return fmt.Errorf(" holds a raft log but no %s, so its node is not known: restore that file or give another --data-dir", metaFile)
		}
		d.meta = d.meta.inFormat(format.PreviousDataDir)
	case err != nil:
		return fmt.Errorf(": read %s: %w: repair that file, or check --data-dir", metaFile, err)
	default:
		if err := json.Unmarshal(raw, &d.meta); err != nil {
			return fmt.Errorf(": %s is damaged: %w: restore it or give another --data-dir", metaFile, err)
		}
	}
	switch owner := d.meta.NodeID; {
	case owner == "":
		d.meta.NodeID = nodeID
	case nodeID != "" && owner != nodeID:
		return fmt.Errorf(" belongs to node %s: give --node-id %s or another --data-dir", owner, owner)
	}
	next := d.meta
	// Using the time keeps boots distinct even if the directory was copied or emptied.
	next.Boot = max(d.meta.Boot+1, uint64(max(time.Now().UnixMicro(), 1))) //nolint:forbidigo // it rises even if the clock was set back
	if err := d.save(next); err != nil {
		return fmt.Errorf(": write this boot: %w", err)
	}
	return nil
}

// save writes m to the directory. d.mu is held, or d is not shared yet.
func (d *Dir) save(m meta) error {
	raw, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(d.path, metaFile), append(raw, '\n')); err != nil {
		return err
	}
	d.meta = m
	return nil
}

// MarkMigrated notes that the directory has the format of the previous release at least. A new directory says so from the start.
func (d *Dir) MarkMigrated() error { return d.markFormat(format.PreviousDataDir) }

// MarkUpgraded notes that the directory may hold what the previous release misreads. That release then refuses it.
func (d *Dir) MarkUpgraded() error { return d.markFormat(format.DataDir) }

func (d *Dir) markFormat(version uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.meta.Format >= version {
		return nil
	}
	if err := d.save(d.meta.inFormat(version)); err != nil {
		return fmt.Errorf("data dir %s: record its format: %w", d.path, err)
	}
	return nil
}

// NodeID returns the id of the directory's node, empty in a new directory until
// SetNodeID.
func (d *Dir) NodeID() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.meta.NodeID
}

// SetNodeID names the node of a new directory. A directory of another node refuses.
func (d *Dir) SetNodeID(id string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.meta.NodeID == id {
		return nil
	}
	if owner := d.meta.NodeID; owner != "" {
		return fmt.Errorf("data dir %s belongs to node %s: give --node-id %s or another --data-dir", d.path, owner, owner)
	}
	next := d.meta
	next.NodeID = id
	return d.save(next)
}

// ClusterID returns the id of the cluster whose log the directory holds, empty before
// the first entry was applied.
func (d *Dir) ClusterID() string {
	id, _ := lineage.Split(d.ClusterName())
	return id
}

// SetClusterID ties the directory to a cluster, which is given as [Dir.ClusterName] returns it. A
// directory of another one refuses.
func (d *Dir) SetClusterID(id string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.meta.ClusterID == id {
		return nil
	}
	if d.meta.ClusterID != "" {
		return fmt.Errorf("data dir %s belongs to cluster %s, not %s: join that one or give another --data-dir", d.path, d.meta.ClusterID, id)
	}
	next := d.meta
	next.ClusterID = id
	return d.save(next)
}

// Boot returns the number of this process. It is higher than that of every earlier process
// which used the directory, and no other process of the node has it, even if the directory
// was emptied or copied: it is the time of the start in microseconds, or the last boot and
// one more.
func (d *Dir) Boot() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.meta.Boot
}

// Votes reports whether raft may vote on what the directory holds: see SetVotes.
func (d *Dir) Votes() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.meta.NoVote
}

// SetVotes notes whether raft may vote. It must not while its log began empty and has not
// caught up: an earlier log of this node may have acknowledged entries that it lacks.
func (d *Dir) SetVotes(on bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.meta.NoVote == !on {
		return nil
	}
	next := d.meta
	next.NoVote = !on
	return d.save(next)
}

// Probe returns why the disk takes no write, nil if it does.
func (d *Dir) Probe() error {
	path := filepath.Join(d.path, probeFile)
	return errors.Join(atomicfile.Write(path, make([]byte, probeSize)), os.Remove(path))
}

// RaftLog returns the path of raft's log.
func (d *Dir) RaftLog() string { return filepath.Join(d.path, raftFolder, logFile) }

// RaftFolder returns the path of the folder of raft's log and snapshots.
func (d *Dir) RaftFolder() string { return filepath.Join(d.path, raftFolder) }

// ProbationFile returns the path of the list of policy versions that are being activated.
func (d *Dir) ProbationFile() string { return filepath.Join(d.path, probationFile) }

// CountsFile returns the path of the local copy of counts.
func (d *Dir) CountsFile() string { return filepath.Join(d.path, countsFile) }

// BundleFile returns the path of the last-good bundle.
func (d *Dir) BundleFile() string { return filepath.Join(d.path, bundleFile) }

// RawBundle returns the file of the last-good bundle of a directory that is not open. It may be encrypted.
func RawBundle(path string) ([]byte, error) { return os.ReadFile(filepath.Join(path, bundleFile)) }

// Bundle returns the last-good bundle, nil if there is none.
func (d *Dir) Bundle() ([]byte, error) { return d.readSealed(bundleFile) }

// SaveBundle replaces the last-good bundle. Calls must not overlap.
func (d *Dir) SaveBundle(content []byte) error { return d.writeSealed(bundleFile, content) }

// Close releases the lock.
func (d *Dir) Close() error {
	restored := d.owner.Restore(d.path)
	dirfiles.Unlock(d.lock)
	if err := d.lock.Close(); err != nil {
		return fmt.Errorf("data dir %s: release its lock: %w", d.path, err)
	}
	return restored
}
