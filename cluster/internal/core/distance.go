package core

import (
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/skew"
)

const (
	// distanceSpan is how long a quick ping counts at least; it counts twice as long at most. A peer that
	// turns slow is found gray sooner than it is taken for a distant one.
	distanceSpan = 15 * time.Second
	// distanceStep is what round trips are rounded down to, so that they are 0 within a data centre.
	distanceStep = 5 * time.Millisecond
)

// A distance measures the round trip to the furthest peer. Of each peer the quickest recent ping counts: a busy
// machine delays some pings, and distance delays all. The zero distance has seen no ping.
type distance struct {
	began int64 // monotonic time at which the newer span began
	peers []quickest
}

// A quickest is the quickest ping of a peer in each of two spans, or noPing.
type quickest struct {
	of           event.Process
	newer, older time.Duration
}

const noPing = time.Duration(math.MaxInt64)

// measure takes the newest ping of each peer, and returns the round trip.
func (d *distance) measure(now event.Time, pings []skew.Sample) (trip time.Duration) {
	if now.Mono-d.began >= int64(distanceSpan) {
		d.began, d.peers = now.Mono, slices.DeleteFunc(d.peers, func(q quickest) bool { return q.newer == noPing })
		for i, q := range d.peers {
			d.peers[i].older, d.peers[i].newer = q.newer, noPing
		}
	}
	for i := range pings {
		s := &pings[i]
		at := slices.IndexFunc(d.peers, func(q quickest) bool { return q.of == s.Of })
		if at < 0 {
			at, d.peers = len(d.peers), append(d.peers, quickest{s.Of, noPing, noPing})
		}
		d.peers[at].newer = min(d.peers[at].newer, time.Duration(s.Received.Mono-s.Sent.Mono))
	}
	for _, q := range d.peers {
		trip = max(trip, min(q.newer, q.older))
	}
	return min(trip, event.MaxRoundTrip).Truncate(distanceStep)
}
