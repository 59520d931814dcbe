package core

import (
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/skew"
)

func TestRoundTripFollowsDistanceAndNotDelay(t *testing.T) {
	const ms = time.Millisecond
	var d distance
	for _, step := range []struct {
		what  string
		at    time.Duration
		pings map[string]time.Duration
		want  time.Duration
	}{
		{"alone", 0, nil, 0},
		{"a near peer", time.Second, map[string]time.Duration{"a": ms}, 0},
		{"it turns slow", 2 * time.Second, map[string]time.Duration{"a": 450 * ms}, 0},
		{"a far peer connects", 3 * time.Second, map[string]time.Duration{"a": 450 * ms, "b": 480 * ms}, event.MaxRoundTrip},
		{"it is connected", 4 * time.Second, map[string]time.Duration{"a": 450 * ms, "b": 202 * ms}, 200 * ms},
		{"the next span", distanceSpan, map[string]time.Duration{"a": 450 * ms, "b": 260 * ms}, 200 * ms},
		{"the slow one stays so", 2 * distanceSpan, map[string]time.Duration{"a": 450 * ms, "b": 202 * ms}, event.MaxRoundTrip},
		{"it recovers", 2*distanceSpan + time.Second, map[string]time.Duration{"a": ms}, 200 * ms},
		{"the far one is silent", 3 * distanceSpan, map[string]time.Duration{"a": ms}, 200 * ms},
		{"it is forgotten", 4 * distanceSpan, map[string]time.Duration{"a": ms}, 0},
	} {
		now := event.Time{Mono: int64(step.at)}
		var pings []skew.Sample
		for id, took := range step.pings {
			pings = append(pings, skew.Sample{Of: event.Process{ID: id}, Sent: event.Time{Mono: now.Mono - int64(took)}, Received: now})
		}
		if got := d.measure(now, pings); got != step.want {
			t.Errorf("%s: the round trip is %v, want %v", step.what, got, step.want)
		}
	}
}
