// Package shed counts the work that a node refuses for overload.
//
// The parts of a node share one [Counts]. It is safe for concurrent use and starts no goroutine.
package shed

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// A Place is a bound at which work is refused.
type Place uint8

// The places, each with what it counts.
const (
	RequestMemory Place = iota // calls and batches that found no room in request_memory
	PeerQueue                  // checks that found the queue to their owner full
	Connections                // connections beyond those that a listener keeps open
	Streams                    // streams of violations, live pages and exports beyond their number
	Queue                      // calls that could not start in time
)

var labels = [...]string{
	RequestMemory: "request_memory", PeerQueue: "peer_queue", Connections: "connections", Streams: "streams",
	Queue: "queue",
}

var desc = prometheus.NewDesc("weir_shed_total", "Work that the node refused for overload, by the limit that was reached.",
	[]string{"where"}, nil)

// Counts are the refusals at each place. The zero Counts is ready, and the nil Counts counts nothing.
type Counts struct {
	refused         [len(labels)]atomic.Int64
	callers         callers
	overloadedUntil atomic.Int64
}

var _ prometheus.Collector = (*Counts)(nil)

// Add counts one refusal.
func (c *Counts) Add(at Place) {
	if c != nil {
		c.refused[at].Add(1)
	}
}

// At returns the refusals at a place.
func (c *Counts) At(at Place) int64 { return c.refused[at].Load() }

// Describe implements [prometheus.Collector].
func (c *Counts) Describe(ch chan<- *prometheus.Desc) {
	ch <- desc
	ch <- callersDesc
}

// Collect implements [prometheus.Collector]. Every place has a series from the start, so that a rate shows the
// first refusal.
func (c *Counts) Collect(ch chan<- prometheus.Metric) {
	c.callers.collect(ch)
	for at, label := range labels {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(c.refused[at].Load()), label)
	}
}
