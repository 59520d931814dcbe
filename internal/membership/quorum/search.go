package quorum

import (
	"context"
	"time"
)

type searchKey struct{}

// WithSearchStart marks the time from which a request has been waiting for a leader. A request may need the leader for
// several steps, such as its audit record and its change. With the mark, they share one time limit.
func WithSearchStart(ctx context.Context, start time.Time) context.Context {
	return context.WithValue(ctx, searchKey{}, start)
}

// SearchStart returns the time of [WithSearchStart], or now if ctx has none.
func SearchStart(ctx context.Context, now time.Time) time.Time {
	if start, ok := ctx.Value(searchKey{}).(time.Time); ok {
		return start
	}
	return now
}
