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

// Link returns the link to the node of this process, or nil if the nodes run elsewhere.
func (c *Client) Link() *inprocess.Link { return c.link }

func (c *Client) askInProcess(ctx context.Context, op string, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	response := new(weirv1.CheckResponse)
	if err := c.AskInProcess(ctx, op, r, response); err != nil {
		return nil, err
	}
	return response, nil
}

// AskInProcess is Ask for a client with a link. It writes the verdict to an empty response, and returns the same kinds of
// errors. If ctx has no deadline, the node's own timeout bounds the check.
func (c *Client) AskInProcess(ctx context.Context, op string, r *weirv1.CheckRequest, response *weirv1.CheckResponse) error {
	if c.life.Context.Err() != nil {
		return fmt.Errorf("%s: %w", op, ErrClosed)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("%s: %w", op, ctx.Err())
	}
	call := ctx
	if r.GetReserve() || r.GetMaxWait() > 0 { // only the verdict lets the caller return what the check has taken
		call = context.WithoutCancel(ctx)
	}
	identify(r)
	err := c.link.CheckInto(call, r, response)
	if err == nil {
		return nil
	}
	code, atNode := status.Code(err), c.nodeError(inprocess.Target, err)
	mayHaveCounted := code == codes.DeadlineExceeded || code == codes.Canceled
	switch {
	case mayHaveCounted && (r.GetReserve() || r.GetReport()):
		return fmt.Errorf("%s: %w: %w", op, ErrUnknownOutcome, atNode)
	case errors.Is(ctx.Err(), context.Canceled):
		return fmt.Errorf("%s: %w", op, ctx.Err())
	case mayHaveCounted:
		return maybeCounted{&noAnswer{op, []error{atNode}}, r.GetCheckId()}
	case code == codes.Unavailable:
		return &noAnswer{op, []error{atNode}}
	}
	return fmt.Errorf("%s: %w", op, atNode)
}
