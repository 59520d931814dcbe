package compare

import (
	"strconv"
	"testing"
	"time"
)

func TestBinsAreNarrow(t *testing.T) {
	for d := time.Duration(0); d < time.Second; d += d/37 + 1 {
		if end := longestOf(binOf(d)); end < d || end > d+d/16 {
			t.Fatalf("the bin of %v ends at %v", d, end)
		}
	}
	if first, last := binOf(-1), binOf(time.Hour); first != 0 || last != bins-1 {
		t.Errorf("durations out of range fall into bins %d and %d", first, last)
	}
}

func TestP99OfTwoNodes(t *testing.T) {
	var nodes [2]Figures
	for i := range 1000 {
		nodes[i/900].Add(&Sample{Took: [2]int64{int64(i+1) * 1000}})
	}
	nodes[0].Merge(&nodes[1])
	if got, want := nodes[0].Took[0].P99(), longestOf(binOf(990*time.Microsecond)); got != want {
		t.Errorf("P99 = %v, want %v", got, want)
	}
}

func TestMeterIsBounded(t *testing.T) {
	var m Meter
	for i := range 2 * maxGroups {
		m.Add("shop", 2, &Sample{})
		m.Add("shop", 5, &Sample{Groups: []GroupSample{{Name: strconv.Itoa(i)}}})
	}
	if old, f := m.Figures("shop", 2), m.Figures("shop", 5); old.Requests != 0 || f.Requests != 2*maxGroups || len(f.Groups) != maxGroups {
		t.Errorf("%d requests of the old rollout; %d in %d groups of the new one", old.Requests, f.Requests, len(f.Groups))
	}
}
