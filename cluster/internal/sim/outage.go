package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/ring"
)

// An outageKind is one fault that outlasts every lease and loan. Its cost has a stated bound.
type outageKind string

// The outages.
const (
	crash    outageKind = "crash"     // one process dies
	split    outageKind = "split"     // some nodes are cut off from a majority of the voters
	shatter  outageKind = "no-quorum" // every voter is on a side of its own
	bridged  outageKind = "bridge"    // two nodes, neither the leader, lose the link between them
	replaced outageKind = "replaced"  // a node loses its link to the leader, and so its partitions
	blackout outageKind = "blackout"  // all processes die
)

// outages lists every outageKind.
var outages = []outageKind{crash, split, shatter, bridged, replaced, blackout}

// sides returns how many groups of nodes decide without each other.
func (o outageKind) sides(voters int) int {
	switch o {
	case split, replaced:
		return 2
	case shatter:
		return voters
	default:
		return 1
	}
}

// begin starts an outage, and returns the places of the members whose rights come on top of a limit.
func (w *world) begin(o outageKind) (apart []int) {
	order := slices.Clone(w.nodes)
	w.rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	side := map[*node]int{}
	switch o {
	case crash:
		w.Kill(order[0].self.ID)
	case blackout:
		for _, n := range order {
			w.Kill(n.self.ID)
		}
	case bridged:
		order = slices.DeleteFunc(order, func(n *node) bool { return n.self.ID == w.log.leader })
		w.Cut(order[0].self.ID, order[1].self.ID, true)
		w.Cut(order[1].self.ID, order[0].self.ID, true)
	case replaced:
		lone := order[slices.IndexFunc(order, func(n *node) bool { return n.self.ID != w.log.leader })].self.ID
		w.Cut(lone, w.log.leader, true)
		w.Cut(w.log.leader, lone, true)
		for place, m := range w.log.table.Members { // they lend it their rights until its partitions move
			if m.ID != w.log.leader {
				apart = append(apart, place)
			}
		}
	case split:
		side[order[0]] = 1
		if last := w.nodes[len(w.nodes)-1]; len(w.nodes) >= 5 { // it has no vote, or one of five
			side[last] = 1
		}
	case shatter:
		for i, n := range w.nodes {
			side[n] = 1 + i%w.cfg.Voters
		}
	}
	for _, a := range w.nodes {
		if side[a] != 0 {
			apart = append(apart, w.log.table.Find(a.self.ID))
		}
		for _, b := range w.nodes {
			if side[a] != side[b] {
				w.Cut(a.self.ID, b.self.ID, true)
			}
		}
	}
	return apart
}

// runOutage has one outage of 12 to 20 seconds, and lets the world heal. Besides what runFaulty checks, it
// fails if a key is admitted more than its ceiling, if checks are degraded or slow for too long, or if
// the replicas that a crash took are not restored in time.
func runOutage(w *world, o outageKind) (runResult, error) {
	err := w.suffer(o)
	return w.Verdict(), err
}

func (w *world) suffer(o outageKind) error {
	if err := w.warmUp(w.between(2*time.Second, 4*time.Second)); err != nil {
		return err
	}
	began, table := w.now, w.log.table
	w.outage = &outage{kind: o, began: began, before: table, sides: o.sides(w.cfg.Voters), apart: w.begin(o)}
	if err := w.Run(w.between(12*time.Second, 20*time.Second)); err != nil {
		return err
	}
	if o == crash {
		if err := w.until("every row has a filled replica again", restoreReplicas-time.Duration(w.now-began), w.replicated); err != nil {
			return err
		}
	}
	switch degraded, slow := time.Duration(w.load.lastDegraded-began), time.Duration(w.load.lastSlow-began); {
	case slow > silentAfter*pingEvery:
		return fmt.Errorf("a check waited for a missing node %v after the fault", slow)
	case (o == crash || o == replaced) && degraded > w.cfg.Timings.Wait+takeOver, o == bridged && degraded > time.Second:
		return fmt.Errorf("a check was degraded %v after the fault", degraded)
	case o == shatter && w.log.table != table:
		return fmt.Errorf("the table changed without a quorum, to epoch %d", w.log.table.Epoch)
	}
	w.note("the outage ends")
	clear(w.cuts)
	for _, n := range w.nodes {
		if n.dead {
			w.Restart(n.self.ID)
		}
	}
	if err := w.recover(5 * time.Second); err != nil {
		return err
	}
	for _, k := range w.load.keys {
		if err := w.checkCost(k); err != nil {
			return err
		}
	}
	return nil
}

// restoreReplicas is how long after a crash every row has a replica again.
const restoreReplicas = 30 * time.Second

// replicated reports whether every row has an owner and a replica that live, and all copies are filled.
func (w *world) replicated() bool {
	t, filled := w.log.table, map[int16]bool{}
	for place, m := range t.Members {
		n := w.find(m.ID)
		filled[int16(place)] = !n.dead && n.self.Is(&m) && n.table == t && n.core.Rows().Counts().Filling == 0
	}
	return !slices.ContainsFunc(t.Rows[:], func(r ring.Row) bool { return !filled[r.Owner] || !filled[r.Replica] })
}

// takeOver is how long after a leader's wait a lost owner's partitions have full owners again: 10 s
// after the fault with the default timings.
const takeOver = 5 * time.Second

// lastMoment is the longest time between two flushes, and the way of one.
const lastMoment = 500 * time.Millisecond

// An outage is an outageKind that has begun.
type outage struct {
	kind   outageKind
	began  int64
	before *ring.Table
	sides  int   // that decide without each other
	apart  []int // places of the members whose rights come on top of a limit
}

// ceiling checks that a key was admitted no more than its limit, the rights of the members apart from
// the quorum, and the hits that were lost. An open key gets its limit on each side in place of those rights. Until the
// nodes know who is silent, they may not agree on who decides it.
func (o *outage) ceiling(k *key, lost int) error {
	ceiling := k.limit() + lost
	for _, place := range o.apart {
		if owns := int16(place) == o.before.Rows[k.charge.Hash.Partition()].Owner; !k.strict() && (o.kind != shatter || !owns) {
			ceiling += int(ring.Right(len(o.before.Members), place, k.charge.Hash.Hi, int64(k.limit())))
		}
	}
	if k.openMode() {
		ceiling = o.sides*k.limit() + lost + k.undetected
	}
	if k.admitted() > ceiling {
		return fmt.Errorf("%d admitted, the ceiling is %d: %v", k.admitted(), ceiling, k)
	}
	return nil
}

// mayLose returns how many hits of a key a replica in sync may lack: those of the owner's last moment
// before a crash, and at most those of the time of a lease after a cut.
func (w *world) mayLose(k *key) int {
	o := w.outage
	from, to := o.began-int64(lastMoment), o.began+int64(w.cfg.Timings.Lease+deadline)
	if o.kind == crash {
		to = o.began + int64(deadline)
	}
	return k.admittedBetween(from, to)
}

// checkCeiling checks a key after a verdict. What is lost is known only once its partition has a new owner.
func (w *world) checkCeiling(k *key) error {
	if w.outage == nil {
		return nil
	}
	lost := max(k.lost, k.wiped)
	if p := k.charge.Hash.Partition(); w.ledger[p].since <= w.outage.before.Rows[p].Since {
		if lost = w.mayLose(k); w.outage.kind == blackout {
			lost = len(k.exact)
		}
	}
	return w.outage.ceiling(k, lost)
}

// checkCost checks what the outage has cost a key in the end.
func (w *world) checkCost(k *key) error {
	if most := w.mayLose(k); !k.cold() && k.lost > most {
		return fmt.Errorf("the owner's last moment had %d hits: %v", most, k)
	}
	return w.outage.ceiling(k, max(k.lost, k.wiped))
}
