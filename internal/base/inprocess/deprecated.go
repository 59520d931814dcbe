package inprocess

// This file keeps what programs of v0.9.0 can reach through node.Config.InProcess.

import (
	"context"
	"net"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A CheckFunc is an [IntoFunc] that returns a new response.
type CheckFunc func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error)

// Attach is [Link.AttachInto] for a CheckFunc.
//
// Deprecated: use AttachInto, whose checks allocate no response.
func (l *Link) Attach(check CheckFunc) net.Listener {
	return l.AttachInto(func(ctx context.Context, r *weirv1.CheckRequest, into *weirv1.CheckResponse) error {
		response, err := check(ctx, r)
		if err == nil {
			proto.Merge(into, response)
		}
		return err
	})
}

// Check is [Link.CheckInto] with a new response.
//
// Deprecated: use CheckInto, which allocates no response.
func (l *Link) Check(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	response := new(weirv1.CheckResponse)
	if err := l.CheckInto(ctx, r, response); err != nil {
		return nil, err
	}
	return response, nil
}
