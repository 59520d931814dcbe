package dashboard

import (
	"context"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/api/watchapi"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// pageConfig is the Config as pages see it.
type pageConfig struct {
	Config
	Watch pageWatch
}

// pageWatch is the service of watching for pages. Each response with counts tells the page that has asked what it lacks, so
// no page can show counts without that.
type pageWatch struct{ *watchapi.Service }

// requestKey is the key of the *request in the context of a page's load.
type requestKey struct{}

func counted[Q any, A render.Counts](ctx context.Context, call func(context.Context, Q) (A, error), in Q) (A, error) {
	out, err := call(ctx, in)
	if q, ok := ctx.Value(requestKey{}).(*request); ok && err == nil {
		q.incomplete(out)
	}
	return out, err
}

// incomplete says above the page which counts a response lacks. It may be called by the questions of [request.together].
func (q *request) incomplete(c render.Counts) {
	q.counting.Lock()
	defer q.counting.Unlock()
	q.missing(c.GetMissing())
	for _, gap := range render.Gaps(c) {
		q.notice(sentence(gap))
	}
	if since := c.GetSince(); since != nil && since.AsTime().After(q.Since) {
		q.Since = since.AsTime()
	}
}

func (w pageWatch) GetStats(ctx context.Context, in *weirv1.GetStatsRequest) (*weirv1.GetStatsResponse, error) {
	return counted(ctx, w.Service.GetStats, in)
}

func (w pageWatch) GetTopKeys(ctx context.Context, in *weirv1.GetTopKeysRequest) (*weirv1.GetTopKeysResponse, error) {
	return counted(ctx, w.Service.GetTopKeys, in)
}

func (w pageWatch) GetUsage(ctx context.Context, in *weirv1.GetUsageRequest) (*weirv1.GetUsageResponse, error) {
	return counted(ctx, w.Service.GetUsage, in)
}

func (w pageWatch) ListViolations(ctx context.Context, in *weirv1.ListViolationsRequest) (*weirv1.ListViolationsResponse, error) {
	return counted(ctx, w.Service.ListViolations, in)
}

func (w pageWatch) GetCost(ctx context.Context, in *weirv1.GetCostRequest) (*weirv1.GetCostResponse, error) {
	return counted(ctx, w.Service.GetCost, in)
}
