package sim

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// A permits is a key whose permits never expire. Clients hold each for up to a second, and release it.
type permits struct {
	key
	held int // that clients have and have not begun to release
}

func newPermits(w *world) *permits {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.Concurrency, Count: windowLimit, TTL: wholeRun}, Version: 1, FailMode: bucket.FailLocal}
	return &permits{key: key{charge: bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: w.rand.Uint64()}, Rule: rule, Hits: 1}}}
}

// counted returns how many permits the newest owner counts, up to the limit.
func (k *permits) counted(w *world) int { return k.countAt(w.ledger[k.charge.Hash.Partition()].owner) }

// acquire asks for the next permit. It fails the run if clients hold more than the ceiling, or more than
// the owner counts after the heal.
func (s *windows) acquire(w *world, k *permits) {
	if w.load.stopped {
		return
	}
	// Clients ask seldom until the cut has been noticed. Permits that are held then stay so and must leave
	// room for rights, and each take without an answer loosens the balance.
	pause := 20 * time.Millisecond
	if s.cut == 0 || w.now < s.cut+int64(windowLength) {
		pause = 400 * time.Millisecond
	}
	w.after(w.between(0, pause), func() { s.acquire(w, k) })
	n := w.pick()
	if n.dead || n.closing || n.view.Self < 0 {
		return
	}
	b := batchOf(k.charge)
	k.open++
	n.decide(b, new(caller), func(unsure int) {
		k.open--
		if k.unsure += unsure; !b.Items[0].Allowed {
			return
		}
		if k.held++; k.held > s.ceiling(w, k.limit()) {
			w.fail("clients hold %d permits of %d", k.held, k.limit())
		}
		if b.Statuses[0].Degraded != 0 {
			k.degraded++
		} else if s.healed != 0 && k.counted(w) < min(k.held, k.limit()) && w.delivered() {
			w.fail("clients hold %d permits, and the owner counts %d", k.held, k.counted(w))
		}
		w.after(w.between(0, time.Second), func() {
			k.held--
			k.release(n, b.Statuses[0].Receipt)
		})
	})
}

// release releases a permit as cluster.Node does, and tries again until a node says that it has freed it.
func (k *permits) release(n *node, receipt bucket.Receipt) {
	w := n.w
	for n.dead || n.closing || n.view.Self < 0 {
		n = w.pick()
	}
	if n.routing.Overlay.Release(n.clock().Now, &k.charge, receipt) > 0 {
		return
	}
	r, freed := new(route.Batch), uint64(0)
	var carryOut func(route.Todo)
	carryOut = func(todo route.Todo) {
		if todo.Done {
			freed, _ = r.Released() // after an error it is tried again
			return
		}
		n.do(todo, new(caller), func() { carryOut(r.Step(n.moment())) })
	}
	carryOut(r.Each(&n.routing, n.moment(), wire.Release, []bucket.Charge{k.charge}, []bucket.Receipt{receipt}))
	w.after(deadline, func() {
		if freed == 0 {
			k.release(n, receipt)
		}
	})
}

// balance lets clients release their last permits. The owner must then count none that a client got.
func (k *permits) balance(w *world) error {
	if err := w.Run(2 * deadline); err != nil {
		return err
	}
	if k.degraded <= k.limit() {
		return fmt.Errorf("only %d permits were given on rights: releases make no room", k.degraded)
	}
	if count, most := k.counted(w), k.unsure+tries*k.open; count > most {
		return fmt.Errorf("the owner counts %d permits after all were released, want at most %d", count, most)
	}
	return nil
}
