package sim

import (
	"time"

	"github.com/weir-io/weir/cluster/internal/route"
)

// A fault is what a run does to its nodes.
type fault string

// The faults. Each happens once in a while, at random places, until the run heals.
const (
	noFaults    fault = "none"   // joins, drains and restarts, as an operator does them
	killFaults  fault = "kills"  // processes end at once and start again later
	pauseFaults fault = "pauses" // processes stop for up to 9 s and go on
	cutFaults   fault = "cuts"   // nodes hear others no more, or are not heard, or both
	hangFaults  fault = "hangs"  // disks stand still: nodes apply nothing, a leader commits late
	clockFaults fault = "clocks" // wall clocks are moved by up to an hour, in both directions
	clogFaults  fault = "clogs"  // single connections stand still; notes are lost, repeated and overtaken
	mixedFaults fault = "any"    // all of these
)

// faults lists every fault.
var faults = []fault{noFaults, killFaults, pauseFaults, cutFaults, hangFaults, clockFaults, clogFaults, mixedFaults}

// faultsFor is how long faults go on.
const faultsFor = 25 * time.Second

// Disturb does a fault to the world again and again for the next 25 seconds; after that
// every node runs and every link works.
func (w *world) Disturb(f fault) {
	end := w.now + int64(faultsFor)
	var next func()
	next = func() {
		if w.now >= end {
			return
		}
		w.after(w.between(500*time.Millisecond, 6*time.Second), next)
		kind := f
		if f == mixedFaults {
			kind = faults[w.rand.IntN(len(faults)-1)]
		}
		w.disturb(kind, end)
	}
	next()
}

// pick returns a random node that runs, the first one if none does.
func (w *world) pick() *node {
	for range 10 {
		if n := w.nodes[w.rand.IntN(len(w.nodes))]; !n.dead && !n.paused {
			return n
		}
	}
	return w.nodes[0]
}

// ends returns when a fault of at most a length ends.
func (w *world) ends(most time.Duration, end int64) int64 {
	return min(end, w.now+int64(w.between(50*time.Millisecond, most)))
}

func (w *world) disturb(kind fault, end int64) {
	n := w.pick()
	id := n.self.ID
	if n.dead || n.paused || n.stopping {
		return
	}
	switch kind {
	case killFaults:
		w.Kill(id)
		w.at(w.ends(9*time.Second, end), func() { w.Restart(id) })
	case pauseFaults:
		until := w.ends(9*time.Second, end)
		w.Pause(id, until, w.rand.IntN(3) == 0)
		n.hangs = true // raft takes longer to find a process again than its renewals do
		w.at(until+int64(w.between(0, time.Second)), func() { n.hangs = false })
	case clogFaults:
		w.lossy = max(w.lossy, w.ends(9*time.Second, end))
		for _, o := range w.nodes {
			l := link{o.self.ID, id, lane(w.rand.IntN(int(checks) + 1))}
			w.note("link %v is clogged", l)
			w.last[l] = max(w.last[l], w.ends(3*time.Second, end))
		}
	case hangFaults:
		n.hangs = true
		w.at(w.ends(9*time.Second, end), func() { n.hangs = false })
		w.disturb(noFaults, end) // a log that is late matters while rows move
	case clockFaults:
		step := w.between(0, time.Hour)
		if w.rand.IntN(2) == 0 {
			step = -step
			w.reach(wallClockBack)
		}
		w.note("wall clock of %s steps by %v", id, step)
		n.stepped += int64(step)
	case cutFaults:
		way := w.rand.IntN(3)
		for _, o := range w.nodes {
			if o == n || w.rand.IntN(3) == 0 {
				continue
			}
			other := o.self.ID
			for i, link := range [][2]string{{id, other}, {other, id}} {
				if way == i {
					continue
				}
				w.Cut(link[0], link[1], true)
				w.at(w.ends(9*time.Second, end), func() { w.Cut(link[0], link[1], false) })
			}
		}
	default:
		w.Drain(id, true)
		w.after(w.between(time.Second, 3*time.Second), func() { w.Drain(id, false) })
	}
}

// breakStreams breaks the streams of one node every second or so. That is no fault: frames are sent again.
func (w *world) breakStreams() {
	longest := deadline + route.CheckTime(w.cfg.RoundTrip) // a frame is sent again once: a check must not meet two breaks
	w.after(w.between(longest, 3*longest), w.breakStreams)
	n := w.pick()
	for _, p := range n.peers {
		n.run(p.reconnect)
	}
}
