package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/dirfiles"
)

// Check returns why [OpenSealed] would refuse a directory that is not in use, and the id that the node would have. It takes
// no lock and writes nothing.
func Check(path, nodeID string, keys *seal.Keys) (id string, err error) {
	if err := dirfiles.CheckAccess(path, true); err != nil {
		return "", err
	}
	if err := dirfiles.CheckCreatable(filepath.Join(path, raftFolder)); err != nil {
		return "", fmt.Errorf("data dir %s: %w: give --data-dir a folder that this process may write", path, err)
	}
	if err := checkFormat(path); err != nil {
		return "", fmt.Errorf("data dir %s: %w", path, err)
	}
	if err := checkKeys(path, keys); err != nil {
		return "", err
	}
	var m meta
	raw, err := smallfile.Read(filepath.Join(path, metaFile))
	if err == nil {
		err = json.Unmarshal(raw, &m)
	}
	_, errLog := os.Stat(filepath.Join(path, raftFolder, logFile))
	switch successor := (&Dir{path: path, meta: m}).Superseded(); {
	case errors.Is(err, fs.ErrNotExist) && errLog == nil:
		return "", fmt.Errorf("data dir %s holds a raft log but no %s: restore that file or give another --data-dir", path, metaFile)
	case successor != "":
		return "", fmt.Errorf("data dir %s is outdated, as its cluster was recovered as %s: give an empty --data-dir", path, successor)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("data dir %s: read %s: %w", path, metaFile, err)
	case m.NodeID == "":
		return nodeID, nil
	case nodeID != "" && nodeID != m.NodeID:
		return "", fmt.Errorf("data dir %s belongs to node %s: give --node-id %[2]s or another --data-dir", path, m.NodeID)
	}
	return m.NodeID, nil
}
