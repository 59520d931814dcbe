package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// errGivenUp ends a unary check at a node that keeps silent.
var errGivenUp = errors.New("given up")

// askUnary has a node decide one request in a call of its own, which interceptors see with the caller's
// context. It gives a silent node up as [Client.await] does.
func (c *Client) askUnary(ctx context.Context, n *node, r *weirv1.CheckRequest, late lateHandler, last bool) (*weirv1.CheckResponse, error) {
	asked, once := time.Now(), r.GetReserve() || r.GetReport()
	call, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if once {
		if err := n.ready(ctx); err != nil {
			return nil, err
		}
	} else if deadline, ok := ctx.Deadline(); ok && !last {
		patience := time.AfterFunc(patienceUntil(deadline), func() {
			if n.stream.silentSince(asked) {
				stop(errGivenUp)
			}
		})
		defer patience.Stop()
	}
	var trailer metadata.MD
	var resp *weirv1.CheckResponse
	var err error
	if r.GetReserve() || r.GetMaxWait() > 0 {
		resp, trailer, err = c.askDetached(call, n, r, late)
	} else {
		resp, err = weirv1.NewLimiterClient(n.conn).Check(call, r, grpc.Trailer(&trailer))
	}
	switch {
	case err == nil:
		n.stream.hear()
		return resp, nil
	case errors.Is(context.Cause(call), errGivenUp):
		c.giveUp(n, asked)
		return nil, errNoAnswerSince(asked)
	case status.Code(err) == codes.DeadlineExceeded && n.stream.silentSince(asked):
		c.giveUp(n, asked)
	}
	if once && !undecided(err, trailer) {
		return nil, unrepeated(err)
	}
	return nil, err
}

// oldRefusals are words of the errors with which nodes of release 6bfe06e refuse a check before they decide it.
var oldRefusals = []string{"the node is starting: ", "the node has no memory for this request now", ": try again soon, or ask another node"}

// undecided reports whether a node has said that it did not decide a check. A code alone does not tell, since
// a broken connection or a proxy gives the same.
func undecided(err error, trailer metadata.MD) bool {
	said := func(words string) bool { return strings.Contains(status.Convert(err).Message(), words) }
	return len(trailer.Get(weirv1.UndecidedTrailer)) > 0 || slices.ContainsFunc(oldRefusals, said)
}
