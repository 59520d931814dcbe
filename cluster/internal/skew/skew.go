// Package skew compares the clocks of the members of a cluster.
//
// A node learns the clocks of a peer from the answers to its pings. The peer read them at some moment
// between the ping and the answer, so a [Sample] proves a difference only as far as it exceeds the
// round trip. The package counts only that part: a slow network or a busy machine is never taken
// for a wrong clock.
//
// Two clocks of each node are compared: the machine's wall clock, and the decision time by which
// buckets are charged. They differ for a while after the wall clock was set.
//
// The package does no I/O and is handed the time.
package skew

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
)

// The consequences of a member's skew begin above these values.
const (
	Warn  = 100 * time.Millisecond // it is logged
	Hold  = 500 * time.Millisecond // the member gets no further rows
	Drain = 2 * time.Second        // its rows move to other members
)

// A Sample is a peer's answer to one ping.
type Sample struct {
	Of             event.Process
	Sent, Received event.Time // by the clocks of the node that pinged
	Wall, Now      int64      // the peer's clocks, as in [event.Time]
}

// Ahead returns by how much the peer's decision time is ahead of this node's at now. It is negative
// if the peer is behind. A step forward that this node has taken since the ping is counted.
func (s *Sample) Ahead(now event.Time) time.Duration {
	stepped := max((now.Now-s.Received.Now)-(now.Mono-s.Received.Mono), 0)
	return proven(s.Now-s.Received.Now-stepped, s.Now-s.Sent.Now-stepped)
}

// at returns by how much the peer's clocks are ahead of this node's at now. It counts the time since
// the ping by the monotonic clock, so a step of this node's own clocks shows at once.
func (s *Sample) at(now event.Time) Offset {
	least, most := now.Mono-s.Received.Mono, now.Mono-s.Sent.Mono
	return Offset{
		Wall: proven(s.Wall+least-now.Wall, s.Wall+most-now.Wall),
		Now:  proven(s.Now-now.Now, s.Now+most-now.Now), // decision time may pass more slowly
	}
}

// proven returns the value from least to most that is closest to 0.
func proven(least, most int64) time.Duration { return time.Duration(min(max(0, least), most)) }

// An Offset says by how much the clocks of one node are ahead of those of another.
type Offset struct{ Wall, Now time.Duration }

// A Member is a process and by how much its clock is ahead of the median. Of its two clocks the one
// that is further off counts.
type Member struct {
	Process event.Process
	Skew    time.Duration
}

// A Survey is the clocks of a cluster as one node sees them.
type Survey struct {
	Members []Member // the node itself, then the peers in the order of their samples
	Median  Offset   // from the node's own clocks
	// Agreeing is how many wall clocks are within [Warn] of the median.
	Agreeing int
}

// Measure compares the clocks of a node with the newest sample of each peer.
func Measure(now event.Time, self event.Process, samples []Sample) Survey {
	s := Survey{Members: []Member{{Process: self}}}
	walls, nows := []time.Duration{0}, []time.Duration{0}
	for i := range samples {
		o := samples[i].at(now)
		walls, nows = append(walls, o.Wall), append(nows, o.Now)
		s.Members = append(s.Members, Member{Process: samples[i].Of})
	}
	s.Median = Offset{Wall: median(walls), Now: median(nows)}
	for i := range s.Members {
		skew := walls[i] - s.Median.Wall
		if skew.Abs() <= Warn {
			s.Agreeing++
		}
		if other := nows[i] - s.Median.Now; other.Abs() > skew.Abs() {
			skew = other
		}
		s.Members[i].Skew = skew
	}
	return s
}

// median returns the middle offset. Of two middle ones it returns the one closer to the node's own
// clock, so that clock is the reference in a cluster of two.
func median(offsets []time.Duration) time.Duration {
	sorted := slices.Sorted(slices.Values(offsets))
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	if low.Abs() < high.Abs() {
		return low
	}
	return high
}

// Of returns the skew of a node. known is false if the survey has no sample of it.
func (s Survey) Of(id string) (skew time.Duration, known bool) {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.Process.ID == id })
	if i < 0 {
		return 0, false
	}
	return s.Members[i].Skew, true
}

// Split reports whether half of the clocks or more are off by more than [Drain]. Then it is not known
// which of them are right.
func (s Survey) Split() bool {
	off := 0
	for _, m := range s.Members {
		if m.Skew.Abs() > Drain {
			off++
		}
	}
	return off > 0 && 2*off >= len(s.Members)
}
