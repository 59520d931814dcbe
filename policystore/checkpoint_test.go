package policystore

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestCheckpointsWaitForOldMembers(t *testing.T) { bubble.Run(t, testCheckpointsWaitForOldMembers) }

func testCheckpointsWaitForOldMembers(t *testing.T) {
	var known atomic.Uint64
	known.Store(uint64(state.KnownKinds()))
	c := newTestCluster(t)
	c.kinds = func() map[string]uint64 { return map[string]uint64{"n2": known.Load()} }
	n := c.lone("")
	checkpoint := &weirv1.Checkpoint{Entries: spending.Append(nil, []spending.Entry{{Hits: 900}})}
	for i, old := range []bool{true, false, true} {
		want, kinds := error(nil), state.KnownKinds()
		if old {
			want, kinds = ErrUnknown, kinds&^checkpointKind
		}
		known.Store(uint64(kinds))
		if err := n.Checkpoint(within(t, long), checkpoint); !errors.Is(err, want) {
			t.Errorf("checkpoint %d, with an old member %v: got %v, want %v", i+1, old, err, want)
		}
	}
}
