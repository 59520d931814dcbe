package limiter

import (
	"fmt"
	"math"

	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/document"
)

// Signals takes the reports that adaptive limits follow.
type Signals interface {
	// Hear counts a report and returns the factor of its signal; ok is false if no policy
	// follows it.
	Hear(domain, signal string, f loop.Figures) (factor float64, ok bool)
}

// maxLatency bounds the mean latency of a report, in seconds.
const maxLatency = 24 * 60 * 60

// ReportSignal hands the measurements of a service to the policies that adapt to them, and
// returns their present factor. The error is an [*Error]: NotFound if no policy follows the
// signal, else InvalidArgument.
func (l *Limiter) ReportSignal(domain, signal string, f loop.Figures) (factor float64, err error) {
	refuse := func(field, format string, args ...any) (float64, error) {
		return 0, &Error{Code: InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
	}
	switch {
	case domain != document.Global && !bounds.IsName(domain):
		return refuse("domain", "%.64q is not a name: names are %s", domain, bounds.NameRule)
	case !bounds.IsName(signal):
		return refuse("signal", "%.64q is not a name: names are %s", signal, bounds.NameRule)
	case signal == loop.CPUSignal:
		return refuse("signal", "the nodes measure %s themselves: report under a name of your own", signal)
	case f.Errors > f.Count:
		return refuse("errors", "%d is more than count, %d: count failed requests in both", f.Errors, f.Count)
	case math.IsNaN(f.LatencySum) || f.LatencySum < 0 || f.LatencySum > maxLatency*float64(f.Count):
		return refuse("latency_sum", "%v is not the duration of %d requests: send seconds, at most a day for each", f.LatencySum, f.Count)
	}
	if l.signals != nil {
		if factor, ok := l.signals.Hear(domain, signal, f); ok {
			return factor, nil
		}
	}
	return 0, &Error{Code: NotFound, Field: "signal", Message: fmt.Sprintf("no policy of domain %q adapts to %q: `weir policy factors` lists the signals", domain, signal)}
}
