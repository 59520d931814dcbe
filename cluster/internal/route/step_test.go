package route

import (
	"context"
	"testing"
	"time"
)

func TestGrace(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		hop, now, awaited time.Duration
		ended             error
		want              time.Duration
	}{
		"in time":                       {250 * ms, 251 * ms, 0, nil, 0},
		"after a stall":                 {250 * ms, 260 * ms, 0, nil, 100 * ms},
		"with a short hop":              {20 * ms, 30 * ms, 0, nil, 20 * ms},
		"the caller has gone":           {250 * ms, 260 * ms, 0, context.Canceled, 0},
		"after a wait for another peer": {250 * ms, 401 * ms, 400 * ms, nil, 0},
		"close to the deadline":         {250 * ms, 440 * ms, 400 * ms, nil, 30 * ms},
	} {
		var c Call
		c.start(new(Moment), tt.hop)
		if got := c.Grace(&Moment{Since: tt.now, Deadline: 500 * ms, Ended: tt.ended}, tt.awaited); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
