package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

// countsWait is how long nodes that restart wait for the copies of absent ones.
const countsWait = 12 * time.Second

// A disk is the local copy of a node at one moment.
type disk struct {
	id       string
	copies   []recovery.Copy
	restored bool // it comes from a backup
}

// save returns what the node's data directory has now.
func (n *node) save() disk {
	d, now := disk{id: n.self.ID, copies: n.recall.Spares()}, n.clock()
	for p := range ring.Partitions {
		if h, ok := n.core.Rows().Held(now, p); ok {
			stamp := recovery.Stamp{Partition: p, Since: h.Since, AsOf: h.AsOf, Header: n.store.Header(now.Now, p)}
			d.copies = append(d.copies, recovery.NewCopy(stamp, slices.Concat(n.store.Export(now.Now, p)...)))
		}
	}
	return d
}

// crash kills a node, and returns its disk.
func (w *world) crash(n *node) disk {
	defer w.Kill(n.self.ID)
	return n.save()
}

// boot starts nodes from their disks, which take a while to read.
func (w *world) boot(disks ...disk) {
	for _, d := range disks {
		n := w.start(d.id)
		n.recall.Configure(recovery.Options{Wait: countsWait, Restored: d.restored})
		n.recall.Await()
		n.after(w.between(0, 2*time.Second), func() { n.recall.Loaded(n.clock(), d.copies) })
	}
}

// ready reports whether a node would take checks from clients after its start.
func (n *node) ready() bool { return !n.dead && n.view.Self != ring.None && !n.recall.Busy(n.clock()) }

// spend lets each busy customer use some hits at its owner, and leaves time for replication.
func (c *customers) spend(hits int) error {
	for _, k := range c.busy {
		c.w.after(c.w.between(0, time.Second), func() { k.ask(c.owner(k), hits) })
	}
	return c.w.Run(2 * time.Second)
}

func (c *customers) owner(k *customer) *node { return c.w.ledger[k.charge.Hash.Partition()].owner }

// marked returns how many customers get verdicts that say cold. It is an error if another one has a wrong count.
func (c *customers) marked() (cold int, err error) {
	for _, k := range slices.Concat(c.idle, c.busy) {
		var status [1]bucket.Status
		owner := c.owner(k)
		if _, in := owner.store.Peek(owner.clock().Now, []bucket.Charge{k.charge}, status[:]); in != bucket.Serving {
			continue
		}
		if status[0].Cold {
			cold++
		} else if count := (&key{charge: k.charge}).countAt(owner); count < k.used || count > k.used+k.unsure {
			return 0, fmt.Errorf("%v counts %d of %d hits in partition %d, and does not say cold", owner.self, count, k.used, k.charge.Hash.Partition())
		}
	}
	return cold, nil
}

// runTotalStop stops all five nodes, and starts two of them late, one after the other. One of the first three has
// an old disk: by the seed it had crashed earlier, or is restored from a backup. The run fails if a node is ready
// before countsWait has passed, if a wrong count is not marked as cold, or unless all counts are exact in the end,
// with the hits of the meantime.
func runTotalStop(w *world) (runResult, error) {
	err := w.totalStop()
	return w.Verdict(), err
}

func (w *world) totalStop() error {
	if err := w.warmUp(time.Second); err != nil {
		return err
	}
	c, err := newCustomers(w)
	if err != nil {
		return err
	}
	disks := []disk{w.nodes[0].save()}
	if w.cfg.Seed%2 == 0 {
		disks[0].restored = true
		err = w.Run(w.cfg.Timings.Sync) // a replica dates its copy earlier by so much
	} else {
		w.Kill(disks[0].id)
		err = w.Run(w.cfg.Timings.Wait + takeOver)
	}
	if err = cmp.Or(err, c.spend(quota/2)); err != nil {
		return err
	}
	w.Kill(disks[0].id)
	for _, n := range w.nodes[1:] {
		disks = append(disks, w.crash(n))
	}
	w.boot(disks[:3]...)
	if err := cmp.Or(c.awaitLate(), c.spend(7)); err != nil {
		return err
	}
	w.boot(disks[3])
	if err := w.Run(w.between(0, 8*time.Second)); err != nil {
		return err
	}
	w.boot(disks[4])
	if err := c.heal(); err != nil {
		return err
	}
	if cold, err := c.marked(); err != nil || cold > 0 {
		return cmp.Or(err, fmt.Errorf("%d customers are cold although all nodes are back", cold))
	}
	return nil
}

// awaitLate runs the world until a node is ready although others are missing.
func (c *customers) awaitLate() error {
	w, began := c.w, c.w.now
	if err := w.until("a node is ready", 2*countsWait, func() bool { return slices.ContainsFunc(w.nodes, (*node).ready) }); err != nil {
		return err
	}
	if waited := time.Duration(w.now - began); waited < countsWait {
		return fmt.Errorf("a node is ready after %v, although counts are missing", waited)
	}
	cold, err := c.marked()
	if err == nil && cold == 0 {
		return errors.New("no customer is cold")
	}
	return err
}

// runStaleReplica cuts the link between two followers, and kills one of them after it has admitted hits that the other
// has missed. The run fails unless these hits come back with the node's disk, once.
func runStaleReplica(w *world) (runResult, error) {
	err := w.staleReplica()
	return w.Verdict(), err
}

func (w *world) staleReplica() error {
	if err := w.warmUp(time.Second); err != nil {
		return err
	}
	c, err := newCustomers(w)
	if err != nil {
		return err
	}
	followers := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.self.ID == w.log.leader })
	owner, replica := followers[0].self.ID, followers[1].self.ID
	w.Cut(owner, replica, true)
	w.Cut(replica, owner, true)
	if err := cmp.Or(c.spend(quota/2), w.Run(2*time.Second)); err != nil {
		return err
	}
	saved := w.crash(followers[0])
	if err := cmp.Or(w.Run(w.cfg.Timings.Wait+time.Second), c.spend(7)); err != nil {
		return err
	}
	if c.exact() == nil {
		return errors.New("the replica has missed nothing")
	}
	w.boot(saved)
	return c.heal()
}
