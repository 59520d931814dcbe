package admin

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// RotateGossipKeys gives all members a new gossip key. No error is UNAVAILABLE, so that no client begins a second
// rotation at another node.
func (a *Admin) RotateGossipKeys(ctx context.Context, _ *weirv1.RotateGossipKeysRequest) (*weirv1.RotateGossipKeysResponse, error) {
	if a.cfg.RotateGossipKeys == nil {
		return nil, status.Error(codes.FailedPrecondition, "this server has no gossip")
	}
	var members []string
	err := a.cfg.Recorder.Do(ctx, chain.Record{Action: "gossip.rotate", Object: "*", After: "a new key"}, func() (err error) {
		members, err = a.cfg.RotateGossipKeys(ctx)
		return err
	})
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &weirv1.RotateGossipKeysResponse{NodeIds: members}, nil
}
