package sim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch/oracle"
)

// The limit of keys whose windows end during a run.
const (
	windowLimit  = 20
	windowLength = 2 * time.Second
)

// A windowed is a key with short fixed windows. A window's id is its end, in window lengths.
type windowed struct {
	charge   bucket.Charge
	admitted map[int64]int // by window
	newest   int64         // window in which a full owner has admitted a hit
}

// windows is the state of runWindows.
type windows struct {
	keys        [4]windowed
	cut, healed int64 // virtual times at which the quorum was lost and came back; 0 = not yet
	onRights    int   // hits that were admitted on rights in windows that must keep the limit
}

// runWindows uses keys with short windows up while a node restarts, and while the quorum is lost. It fails if
// the window of a key goes back, or if a window admits more than the limit. Only windows in which owners
// lose or regain their leases may add rights to that. Sliding windows and permits go through the same
// faults. The world's clocks must not drift.
func runWindows(w *world) (runResult, error) {
	err := new(windows).run(w)
	return w.Verdict(), err
}

func (s *windows) run(w *world) error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: windowLimit, Period: windowLength}, Version: 1, FailMode: bucket.FailLocal}
	for i := range s.keys {
		s.keys[i] = windowed{charge: bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: w.rand.Uint64()}, Rule: rule, Hits: 1}, admitted: map[int64]int{}}
	}
	s.ask(w)
	s.slide(w, newSliding(w, windowLimit, steady))
	s.slide(w, newSliding(w, largeLimit, steady))
	for i := range oracle.Callers {
		s.slide(w, newSliding(w, largeLimit, scheduleOf(&oracle.Callers[i])))
	}
	held := newPermits(w)
	s.acquire(w, held)
	if err := w.restart(w.pick()); err != nil {
		return err
	}
	s.cut = w.now
	w.begin(shatter)
	if err := w.Run(6 * windowLength); err != nil {
		return err
	}
	if s.onRights < windowLimit {
		return fmt.Errorf("later windows without a quorum admitted only %d hits", s.onRights)
	}
	s.healed = w.now
	clear(w.cuts)
	return cmp.Or(w.recover(5*time.Second), held.balance(w))
}

// changing reports whether a window may have both a full owner and deciders on rights.
func (s *windows) changing(w *world, id int64) bool {
	overlaps := func(from int64, lasts time.Duration) bool {
		return from != 0 && id*int64(windowLength) > from && (id-1)*int64(windowLength) < from+int64(lasts)
	}
	return overlaps(s.cut, w.cfg.Timings.Demote+time.Second) || overlaps(s.healed, 5*time.Second)
}

// ceiling returns how much of a limit may be in use now, if a hit counts for up to two window lengths.
func (s *windows) ceiling(w *world, limit int) int {
	if id := w.now/int64(windowLength) + 1; s.changing(w, id) || s.changing(w, id-1) {
		return 2 * limit
	}
	return limit
}

// ask sends the next check, and judges its verdict.
func (s *windows) ask(w *world) {
	if w.load.stopped {
		return
	}
	w.after(w.between(0, 10*time.Millisecond), func() { s.ask(w) })
	n, k := w.pick(), &s.keys[w.rand.IntN(len(s.keys))]
	if n.dead || n.closing || n.view.Self < 0 {
		return
	}
	b, before := batchOf(k.charge), k.newest
	n.decide(b, new(caller), func(int) {
		if !b.Items[0].Allowed {
			return
		}
		status := &b.Statuses[0]
		id, most := (w.now+int64(status.Reset+windowLength/2))/int64(windowLength), windowLimit
		if s.changing(w, id) {
			most *= 2
		} else if status.Degraded != 0 {
			s.onRights++
		}
		if k.admitted[id]++; k.admitted[id] > most {
			w.fail("window %d of partition %d admitted more than %d", id, k.charge.Hash.Partition(), most)
		}
		if status.Degraded != 0 {
			return
		}
		if k.newest = max(k.newest, id); id < before {
			w.fail("a key of partition %d went back from window %d to %d", k.charge.Hash.Partition(), before, id)
		}
	})
}
