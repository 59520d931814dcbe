package route

import (
	"testing"
	"time"
)

func TestGrace(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct{ now, awaited, want time.Duration }{
		"in time":                       {251 * ms, 0, 0},
		"after a stall":                 {260 * ms, 0, 100 * ms},
		"after a wait for another peer": {401 * ms, 400 * ms, 0},
		"close to the deadline":         {440 * ms, 400 * ms, 30 * ms},
	} {
		var c Call
		c.start(0, 250*ms)
		if got := c.Grace(&Moment{Since: tt.now, Deadline: 500 * ms}, tt.awaited); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
