package skew_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/skew"
)

const (
	ms = time.Millisecond
	s  = time.Second
)

func at(d time.Duration) event.Time {
	return event.Time{Mono: int64(d), Wall: 1e18 + int64(d), Now: 1e18 + int64(d)}
}

func TestMeasure(t *testing.T) {
	type list = []time.Duration
	for _, tt := range []struct {
		name     string
		own      time.Duration // step of the node's wall clock after the pings
		peers    []skew.Offset
		want     list
		agreeing int
		split    bool
	}{
		{"alone", 0, nil, list{0}, 1, false},
		{"a peer is ahead", 0, []skew.Offset{{}, {Wall: 5 * s}}, list{0, 0, 5 * s}, 2, false},
		{"this node was just set back", -5 * s, []skew.Offset{{}, {}}, list{-5 * s, 0, 0}, 2, false},
		{"a corrected peer has not caught up", 0, []skew.Offset{{}, {Now: 3 * s}}, list{0, 0, 3 * s}, 3, false},
		{"two members", 0, []skew.Offset{{Wall: -s}}, list{0, -s}, 1, false},
		{"two against two", 0, []skew.Offset{{}, {Wall: 9 * s}, {Wall: 9 * s}}, list{0, 0, 9 * s, 9 * s}, 2, true},
	} {
		var samples []skew.Sample
		for _, o := range tt.peers {
			samples = append(samples, skew.Sample{Sent: at(0), Received: at(0), Wall: at(o.Wall).Wall, Now: at(o.Now).Now})
		}
		now := at(0)
		now.Wall += int64(tt.own)
		survey := skew.Measure(now, event.Process{}, samples)
		var got list
		for _, m := range survey.Members {
			got = append(got, m.Skew)
		}
		if !slices.Equal(got, tt.want) || survey.Agreeing != tt.agreeing || survey.Split() != tt.split {
			t.Errorf("%s: skews %v, %d agree, split %v, want %v, %d, %v", tt.name, got, survey.Agreeing, survey.Split(), tt.want, tt.agreeing, tt.split)
		}
	}
}

// A ping takes 3 s. Only a reading outside of that time shows a wrong clock.
func TestDelayIsNoSkew(t *testing.T) {
	for read, want := range map[time.Duration]time.Duration{-200 * ms: -200 * ms, 0: 0, s: 0, 3 * s: 0, 4 * s: s} {
		sample := skew.Sample{Of: event.Process{ID: "n2"}, Sent: at(0), Received: at(3 * s), Wall: at(read).Wall, Now: at(read).Now}
		got, _ := skew.Measure(at(time.Minute), event.Process{}, []skew.Sample{sample}).Of("n2")
		if got != want || sample.Ahead(sample.Received) != want {
			t.Errorf("the peer read %v: skew %v, ahead by %v, want %v", read, got, sample.Ahead(sample.Received), want)
		}
	}
}
