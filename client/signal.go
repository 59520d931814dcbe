package client

import (
	"context"
	"time"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Measurements say how a service has fared since its previous report.
type Measurements struct {
	Count      uint32        // requests that ended
	Errors     uint32        // those of them that failed
	LatencySum time.Duration // the durations of all that ended, added up
	InFlight   uint32        // requests that have begun and not ended
}

// ReportSignal feeds the policies of a domain that adapt to a signal, and returns the factor by
// which their limits are scaled now. Call it about once a second. It fails if no policy follows
// the signal. A report is never sent twice: if the node breaks off, the error wraps
// [ErrUnknownOutcome].
func (c *Client) ReportSignal(ctx context.Context, domain, signal string, m Measurements) (factor float64, err error) {
	err = c.nodes.Once(ctx, "report signal", func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err := weirv1.NewLimiterClient(conn).ReportSignal(ctx, &weirv1.ReportSignalRequest{
			Domain: domain, Signal: signal, Count: m.Count, Errors: m.Errors, LatencySum: m.LatencySum.Seconds(), InFlight: m.InFlight,
		})
		factor = r.GetFactor()
		return err
	})
	return factor, err
}
