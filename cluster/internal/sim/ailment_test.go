package sim

import (
	"cmp"
	"errors"
	"testing"
	"time"
)

// A node whose clock is a second off keeps its rows, and gets no further ones until the clock is right.
func TestClockThatIsOffGetsNoRows(t *testing.T) {
	for seed, ahead := range []bool{false, true} {
		cfg := config(uint64(seed + 1))
		cfg.Drift = 0
		if err := newWorld(cfg).withClockOff(ahead); err != nil {
			t.Errorf("ahead %t: %v", ahead, err)
		}
	}
}

func (w *world) withClockOff(ahead bool) error {
	if err := w.warmUp(time.Second); err != nil {
		return err
	}
	n := w.pick()
	id := n.self.ID
	before := w.log.table.Owned(id)
	w.shift(n, ahead, time.Second)
	if err := w.Run(5 * time.Second); err != nil || w.log.table.Owned(id) != before {
		return cmp.Or(err, errors.New("the node has lost rows"))
	}
	w.Drain(id, true)
	if err := w.until("the node is drained", patience, func() bool { return w.Drained(id) }); err != nil {
		return err
	}
	w.Drain(id, false)
	if err := w.Run(5 * time.Second); err != nil || w.log.table.Owned(id) > 0 {
		return cmp.Or(err, errors.New("the node has got rows"))
	}
	w.shift(n, !ahead, time.Second)
	return w.until("the node owns rows again", 5*time.Second, func() bool { return w.log.table.Owned(id) > 0 })
}

func TestGrayLeaderDrainsItself(t *testing.T) {
	cfg := config(1)
	cfg.Drift = 0
	w := newWorld(cfg)
	if err := w.warmUp(3 * time.Second); err != nil {
		t.Fatal(err)
	}
	if err := w.afflict(w.find(w.log.leader), gray); err != nil {
		t.Error(err)
	}
}
