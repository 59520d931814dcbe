package missrate_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/internal/missrate"
)

func TestFailing(t *testing.T) {
	for _, tt := range []struct {
		name      string
		perSecond int
		missed    []int // in each second, the oldest first
		want      bool
	}{
		{"no checks", 0, []int{0}, false},
		{"every check for 6 s", 10, []int{10, 10, 10, 10, 10, 10}, true},
		{"one pause of 4 s", 10, []int{0, 5, 10, 10, 10, 5, 0, 0}, false},
		{"2 % of the checks", 100, []int{2, 2, 2, 2, 2, 2}, true},
		{"1 % of the checks", 100, []int{1, 1, 1, 1, 1, 1}, false},
		{"five misses in thin traffic", 1, []int{1, 0, 1, 0, 1, 0, 1, 0, 1}, true},
		{"four misses in thin traffic", 1, []int{1, 0, 1, 0, 1, 0, 1}, false},
		{"recovered 6 s ago", 10, []int{10, 10, 10, 10, 10, 10, 0, 0, 0, 0, 0, 0}, false},
		{"two pauses 15 s apart", 10, []int{10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 10}, false},
	} {
		var w missrate.Window
		now := time.Hour
		for _, missed := range tt.missed {
			now += time.Second
			w.Add(now, tt.perSecond-missed, missed)
		}
		if got := w.Failing(now); got != tt.want {
			t.Errorf("%s: Failing = %t, want %t", tt.name, got, tt.want)
		}
	}
}
