package transport

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/inprocess"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// useLink returns the link among the options of gRPC, or nil. It adds the option that makes connections through that link.
func (cfg *Config) useLink() *inprocess.Link {
	for _, option := range cfg.GRPC {
		if link, ok := option.(*inprocess.Link); ok {
			cfg.GRPC = append(slices.Clone(cfg.GRPC), grpc.WithContextDialer(link.Dial))
			return link
		}
	}
	return nil
}

// askInProcess is Ask for the node of this process. It returns the same kinds of errors. If ctx has no deadline, the node's
// own timeout bounds the check.
func (c *Client) askInProcess(ctx context.Context, op string, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	if c.life.Context.Err() != nil {
		return nil, fmt.Errorf("%s: %w", op, ErrClosed)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, fmt.Errorf("%s: %w", op, ctx.Err())
	}
	call := ctx
	if r.GetReserve() || r.GetMaxWait() > 0 { // only the verdict lets the caller return what the check has taken
		call = context.WithoutCancel(ctx)
	}
	identify(r)
	response, err := c.link.Check(call, r)
	if err == nil {
		return response, nil
	}
	code, atNode := status.Code(err), c.nodeError(inprocess.Target, err)
	mayHaveCounted := code == codes.DeadlineExceeded || code == codes.Canceled
	switch {
	case mayHaveCounted && (r.GetReserve() || r.GetReport()):
		return nil, fmt.Errorf("%s: %w: %w", op, ErrUnknownOutcome, atNode)
	case errors.Is(ctx.Err(), context.Canceled):
		return nil, fmt.Errorf("%s: %w", op, ctx.Err())
	case mayHaveCounted:
		return nil, maybeCounted{&noAnswer{op, []error{atNode}}, r.GetCheckId()}
	case code == codes.Unavailable:
		return nil, &noAnswer{op, []error{atNode}}
	}
	return nil, fmt.Errorf("%s: %w", op, atNode)
}
