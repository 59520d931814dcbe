// Package subsystem holds what the subsystems of a node share. Each package below it is one subsystem, and package
// node takes them through the same steps:
//
//  1. Open reads the subsystem's files and settings.
//  2. Attach builds the parts that need the log or the cluster, which package member provides.
//  3. Start begins the work that must be under way before the node answers. Nothing calls into a subsystem from
//     another goroutine before the member has started, so the fields that Attach sets need no lock.
//  4. Run does the background work, and returns after its context has ended.
//  5. Close releases what the other steps have taken, also if one of them has failed.
//
// A subsystem leaves out the steps that it does not need.
package subsystem

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
)

// An Env is what every subsystem gets from its node. No field is nil.
type Env struct {
	Clock   clock.Clock
	Log     *slog.Logger
	Metrics Registry
	Version string // the version of weir that the node reports
}

// A Registry holds the metrics of a node. The node unregisters all of its collectors when it stops.
type Registry interface {
	prometheus.Registerer
	prometheus.Gatherer
}

// Every calls f once in each period until ctx ends.
func Every(ctx context.Context, period time.Duration, f func()) {
	await.Loop(ctx, clock.Beat, period, f)
}
