package exchange

import (
	"testing"
	"time"
)

func TestBreaker(t *testing.T) {
	type step struct {
		after            time.Duration // the step before
		answered, missed int           // recorded if either is not 0
		pass             bool          // asked after it
	}
	tests := []struct {
		name  string
		steps []step
	}{
		{"five in a row open it", []step{{0, 0, 4, true}, {0, 0, 1, false}}},
		{"an answer between begins the row anew", []step{{0, 0, 4, true}, {0, 1, 0, true}, {0, 0, 4, true}, {0, 0, 1, false}}},
		{"half of twenty open it", []step{{0, 11, 0, true}, {0, 0, 4, true}, {0, 1, 0, true}, {0, 0, 4, true}, {0, 4, 3, true}, {0, 0, 1, true}, {0, 0, 1, false}}},
		{"half of nineteen do not", []step{{0, 9, 4, true}, {0, 1, 0, true}, {0, 0, 4, true}}},
		{"a window is a second long", []step{{0, 10, 4, true}, {time.Second, 1, 4, true}, {0, 4, 4, true}}},
		{"an open one lets one try each 250ms", []step{{0, 0, 5, false}, {249 * time.Millisecond, 0, 0, false}, {time.Millisecond, 0, 0, true}, {0, 0, 0, false}, {250 * time.Millisecond, 0, 0, true}}},
		{"a try without an answer leaves it open", []step{{0, 0, 5, false}, {250 * time.Millisecond, 0, 0, true}, {0, 0, 1, false}}},
		{"an answer closes it", []step{{0, 0, 5, false}, {250 * time.Millisecond, 1, 0, true}, {0, 0, 0, true}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var b Breaker
			now := time.Hour
			for i, s := range tt.steps {
				now += s.after
				if s.answered+s.missed > 0 {
					b.Note(now, s.answered, s.missed)
				}
				if got := b.Pass(now); got != s.pass {
					t.Errorf("step %d: passes %t, want %t", i, got, s.pass)
				}
			}
		})
	}
}

func TestFailingOutlastsGapsOfTraffic(t *testing.T) {
	var b Breaker
	b.Note(0, 0, BreakerRow)
	if soon, later := b.Failing(2*time.Second, false), b.Failing(4*time.Second, false); !soon || later {
		t.Errorf("without further items: failing after 2 s %t, after 4 s %t", soon, later)
	}
}

func TestOneMissedItemEndsSteadiness(t *testing.T) {
	var b Breaker
	if b.Note(0, 5, 0); !b.Steady(0) {
		t.Error("a peer that answers is not steady")
	}
	if b.Note(0, 100, 1); b.Steady(steadyTime-1) || !b.Steady(steadyTime) {
		t.Errorf("a peer that missed an item is not unsteady for %v", steadyTime)
	}
}
