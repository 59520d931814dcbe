package httpapi

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/condition"
)

// An errorLog takes the messages of net/http and of the fast path. A panic of a handler is an error, and is counted. The
// others are about single clients.
type errorLog struct {
	log    *slog.Logger
	panics prometheus.Counter
}

// newErrorLog registers its counter with the metrics, if those are a registry.
func newErrorLog(log *slog.Logger, metrics prometheus.Gatherer) errorLog {
	panics := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_http_panics_total", Help: "HTTP requests whose handler panicked. The log has the stack.",
	})
	if registry, ok := metrics.(prometheus.Registerer); ok {
		_ = registry.Register(panics) // of several servers with one registry, the first is counted
	}
	return errorLog{log, panics}
}

// Write takes one message.
func (e errorLog) Write(message []byte) (int, error) {
	text := strings.TrimSpace(string(message))
	if cause, panicked := strings.CutPrefix(text, "http: panic serving "); panicked {
		e.panics.Inc()
		e.log.Error("an HTTP handler panicked: please report this as a bug", "panic", cause, condition.Repeats)
	} else {
		e.log.Debug(text)
	}
	return len(message), nil
}

// A metricsLog takes the errors of the handler of /metrics.
type metricsLog struct{ log *slog.Logger }

// Println takes one error.
func (m metricsLog) Println(v ...any) {
	m.log.Warn("the metrics cannot be served", "err", strings.TrimSpace(fmt.Sprintln(v...)), condition.Every(time.Minute))
}
