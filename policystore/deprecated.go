package policystore

import (
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Names of release 0215ba2.

// A Dir is an open data directory, locked by this process.
//
// Deprecated: Use [datadir.Dir].
type Dir = datadir.Dir

// OpenDir opens or makes a data directory, takes its lock and gives this process a higher boot.
//
// Deprecated: Use [datadir.Open].
func OpenDir(path, nodeID string) (*datadir.Dir, error) { return datadir.Open(path, nodeID) }

// TableToProto returns members and rows of a table as the protocol writes them.
//
// Deprecated: Use [state.TableToProto].
func TableToProto(t *ring.Table) (members []*weirv1.Member, rows []*weirv1.Row) {
	return state.TableToProto(t)
}

// TableFromProto makes a table of members and rows. It refuses one that no node could route by.
//
// Deprecated: Use [state.TableFromProto].
func TableFromProto(epoch uint64, members []*weirv1.Member, rows []*weirv1.Row) (*ring.Table, error) {
	return state.TableFromProto(ring.Epoch(epoch), members, rows)
}
