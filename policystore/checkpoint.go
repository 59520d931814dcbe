package policystore

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// checkpointKind is the kind of the entries that hold checkpoints of balances.
const checkpointKind state.Kinds = 1 << 50

// Checkpoint appends what some prepaid balances have spent, if this node leads. The error wraps ErrUnknown, and nothing is
// appended, while a member would not apply the entry.
func (s *Store) Checkpoint(ctx context.Context, c *weirv1.Checkpoint) error {
	if !s.Leading() {
		return s.notLeader()
	}
	if !s.knowCheckpoints() {
		return fmt.Errorf("checkpoint of balances: %w", ErrUnknown)
	}
	entry, err := proto.Marshal(&weirv1.Command{Kind: &weirv1.Command_Checkpoint{Checkpoint: c}})
	if err != nil {
		return fmt.Errorf("encode a checkpoint of balances: %w", err)
	}
	res, err := s.commit(ctx, entry)
	if err != nil {
		return err
	}
	return res.Err()
}

// knowCheckpoints reports whether all members apply checkpoints. They all knew the first one, so a member that is down
// holds up no later one.
func (s *Store) knowCheckpoints() bool {
	if s.cfg.Kinds == nil {
		return true
	}
	if s.applied.Load().Spending == nil {
		return len(s.lacking(checkpointKind)) == 0
	}
	for _, known := range s.cfg.Kinds() {
		if state.Kinds(known)&checkpointKind == 0 {
			return false
		}
	}
	return true
}
