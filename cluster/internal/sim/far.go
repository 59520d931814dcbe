package sim

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/skew"
)

const (
	farTrip   = 200 * time.Millisecond // between any two nodes of a far run
	drainTime = 20 * time.Second       // that SIGTERM gives a drain
)

// runFar stops a node as SIGTERM does and starts it again, in a world with a long round trip. It fails unless
// the drain ends in its time and every check so far is exact. Then the leader or another node dies, and the run
// fails unless owners decide again in time, or as runFaulty does. The world's clocks must not drift.
func runFar(w *world) (runResult, error) {
	err := w.warmUp(2 * time.Second)
	if err == nil {
		err = w.restartFar()
	}
	if err == nil {
		err = w.failOverFar()
	}
	return w.Verdict(), err
}

func (w *world) restartFar() error {
	n, began := w.pick(), w.now
	id := n.self.ID
	w.Drain(id, true)
	if err := w.until(id+" is drained", drainTime, func() bool { return w.Drained(id) }); err != nil {
		return err
	}
	if err := w.stop(n); err != nil {
		return err
	}
	w.Restart(id)
	if err := w.until(id+" is back", patience, w.Joined); err != nil {
		return err
	}
	if v := w.Verdict(); w.load.lastDegraded >= began || v.Over != 0 || v.Full == 0 {
		return fmt.Errorf("not exact: %+v", v)
	}
	return nil
}

func (w *world) failOverFar() error {
	id, began := w.pick().self.ID, w.now
	w.Kill(id)
	within := w.cfg.Timings.Wait + takeOver
	if err := w.Run(within + 2*time.Second); err != nil {
		return err
	}
	if degraded := time.Duration(w.load.lastDegraded - began); degraded > within {
		return fmt.Errorf("a check was degraded %v after the crash", degraded)
	}
	w.Restart(id)
	return w.recover(5 * time.Second)
}

// checkTime returns the deadline of a check that begins at the node now.
func (n *node) checkTime() time.Duration { return deadline + route.CheckTime(n.published.RoundTrip) }

// overTheWay returns a ping that was answered at once as it is in a world with a round trip.
func (w *world) overTheWay(s skew.Sample) skew.Sample {
	if w.cfg.Broken != roundTripNotMeasured {
		trip := int64(w.cfg.RoundTrip)
		s.Sent.Mono, s.Sent.Wall, s.Sent.Now = s.Sent.Mono-trip, s.Sent.Wall-trip, s.Sent.Now-trip
		s.Wall, s.Now = s.Wall-trip/2, s.Now-trip/2
	}
	return s
}

// trips returns a random time from least to most round trips. It draws no number in a world without one.
func (w *world) trips(least, most float64) time.Duration {
	trip := float64(w.cfg.RoundTrip)
	if trip == 0 {
		return 0
	}
	return w.between(time.Duration(least*trip), time.Duration(most*trip))
}

// knowsCommitted reports whether the news of the next table has reached the node. raft has one request under way
// to a follower, so the news leaves with the next one.
func (n *node) knowsCommitted() bool {
	l, trip := &n.w.log, int64(n.w.cfg.RoundTrip)
	if trip == 0 || l.leader == n.self.ID {
		return true
	}
	committed := l.times[n.applied]
	leaves := committed + trip - (committed+n.offset*10)%trip // each follower has its own beat
	return n.w.now >= leaves+trip/2
}
