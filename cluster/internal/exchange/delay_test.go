package exchange

import (
	"testing"
	"time"
)

// A sender whose clock stood still is late by the same time with every frame: after a second that
// counts as the clocks' offset. Frames that are late by differing times stay late.
func TestClockThatStoodStill(t *testing.T) {
	const pause = 3 * time.Second
	for _, tt := range []struct {
		name   string
		jitter time.Duration
		late   bool // after two seconds
	}{
		{"suspended", time.Millisecond, false},
		{"a queue", 50 * time.Millisecond, true},
	} {
		var d delay
		now := start
		for range 100 {
			now += 10 * time.Millisecond
			if over := d.over(time.Millisecond, now); over != 0 {
				t.Fatalf("%s: late by %v before anything happened", tt.name, over)
			}
		}
		var last time.Duration
		for i := range 200 {
			now += 10 * time.Millisecond
			last = d.over(pause+time.Duration(i%7)*tt.jitter/7, now)
			if now-start < 1500*time.Millisecond && last < pause/2 {
				t.Fatalf("%s: a frame that is %v late counts as late by %v", tt.name, pause, last)
			}
		}
		if late := last > pause/2; late != tt.late {
			t.Errorf("%s: after two seconds frames are late by %v", tt.name, last)
		}
	}
}
