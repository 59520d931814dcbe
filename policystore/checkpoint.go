package policystore

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Checkpoint appends what some prepaid balances have spent, if this node leads.
func (s *Store) Checkpoint(ctx context.Context, c *weirv1.Checkpoint) error {
	if !s.Leading() {
		return s.notLeader()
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
