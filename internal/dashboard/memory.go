package dashboard

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/limiter"
)

const (
	// maxComparisons is how many pages may plan a change or compare documents at a time. Each can take 60 MiB.
	maxComparisons = 2
	// comparisonWait is how long a further one waits.
	comparisonWait = 5 * time.Second
	// textCopies is how many copies of a document or a form a page is assumed to make.
	textCopies = 2
)

var errBusy = &limiter.Error{
	Code: limiter.Shed, Message: "overloaded: this node is busy with other requests; load the page again in a few seconds",
}

// reserve counts a text of some bytes against request_memory until the page is sent. Only admitted callers get here.
func (q *request) reserve(size int64) error {
	if size > maxSmallForm && !q.hold.Require(textCopies*size) {
		return errBusy
	}
	return nil
}

// comparing returns a load function that runs only while fewer than maxComparisons others do.
func comparing(load func(context.Context, *request) (any, error)) func(context.Context, *request) (any, error) {
	return func(ctx context.Context, q *request) (any, error) {
		select {
		case q.comparisons <- struct{}{}:
			defer func() { <-q.comparisons }()
			return load(ctx, q)
		case <-time.After(comparisonWait):
			q.hold.CountRefusal()
			return nil, errBusy
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
