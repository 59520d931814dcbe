package core

import (
	"time"

	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/cluster/skew"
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
	began        int64 // monotonic time at which newer began
	newer, older map[event.Process]time.Duration
}

// measure takes the newest ping of each peer, and returns the round trip.
func (d *distance) measure(now event.Time, pings []skew.Sample) (trip time.Duration) {
	if d.newer == nil || now.Mono-d.began >= int64(distanceSpan) {
		d.began, d.older, d.newer = now.Mono, d.newer, map[event.Process]time.Duration{}
	}
	for i := range pings {
		s := &pings[i]
		took := time.Duration(s.Received.Mono - s.Sent.Mono)
		if least, ok := d.newer[s.Of]; !ok || took < least {
			d.newer[s.Of] = took
		}
	}
	for p, least := range d.newer {
		if before, ok := d.older[p]; ok {
			least = min(least, before)
		}
		trip = max(trip, least)
	}
	return min(trip, event.MaxRoundTrip).Truncate(distanceStep)
}
