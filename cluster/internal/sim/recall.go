package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

const (
	quota = 1000
	// countsBack is how long after a heal every key has its count.
	countsBack = 10 * time.Second
	// silences is how often runSilences strikes a node.
	silences = 4
)

// A customer is a key with a quota, judged by plain counting and not by the ledger.
type customer struct {
	charge bucket.Charge
	used   int // hits that were admitted
	unsure int // takes that may stay counted without a verdict that rests on them
}

// customers are all keys of a run. The busy ones ask during faults, and the others before them only.
type customers struct {
	w          *world
	idle, busy []*customer
}

// newCustomers gives each partition idle keys that have used nothing, a tenth and all of their quotas, in the
// default mode and in strict, and a busy key that has used a tenth. The algorithms take turns.
func newCustomers(w *world) (*customers, error) {
	c := &customers{w: w}
	for p := range ring.Partitions {
		a := bucket.Algorithm(1 + (p+int(w.cfg.Seed))%5) // all but permits
		for _, mode := range []bucket.PartitionMode{bucket.PartitionBalanced, bucket.PartitionStrict} {
			for _, used := range []int{0, quota / 10, quota} {
				c.idle = append(c.idle, c.open(p, a, mode, used))
			}
		}
		c.busy = append(c.busy, c.open(p, a, bucket.PartitionBalanced, quota/10))
	}
	return c, cmp.Or(w.Run(2*time.Second), c.exact())
}

// open returns a customer that uses some hits within the next second.
func (c *customers) open(partition int, a bucket.Algorithm, mode bucket.PartitionMode, hits int) *customer {
	w := c.w
	rule := &bucket.Rule{
		Limit: bucket.Limit{Algorithm: a, Count: quota, Period: wholeRun}, Version: 1,
		FailMode: bucket.FailLocal, PartitionMode: mode, ColdStart: bucket.ColdFresh,
	}
	if a == bucket.TokenBucket || a == bucket.LeakyBucket {
		rule.Limit.Burst, rule.Limit.MaxWait = quota, -1
	}
	if mode == bucket.PartitionStrict {
		rule.FailMode = bucket.FailClosed
	}
	hash := bucket.Hash{Hi: w.rand.Uint64(), Lo: w.rand.Uint64()/ring.Partitions*ring.Partitions + uint64(partition)}
	k := &customer{charge: bucket.Charge{Hash: hash, Rule: rule, Hits: 1}}
	if hits > 0 {
		w.after(w.between(0, time.Second), func() { k.ask(w.pick(), hits) })
	}
	return k
}

func (k *customer) ask(n *node, hits int) {
	b := batchOf(k.charge)
	b.Charges[0].Hits = int64(hits)
	n.decide(b, new(caller), func(unsure int) {
		if k.unsure += unsure * hits; b.Items[0].Allowed {
			k.used += hits
		}
	})
}

// suffer runs the world through a fault that has just begun. Each busy customer asks on any side of it, but only
// once the struck owners have given up their leases: what they admit before may be lost.
func (c *customers) suffer(lasts time.Duration) error {
	w := c.w
	for _, k := range slices.Repeat(c.busy, 4) {
		w.after(w.between(w.cfg.Timings.Demote+time.Second, lasts), func() { k.ask(w.pick(), 1) })
	}
	return w.Run(lasts)
}

// exact returns an error unless every customer's owner decides, and counts what the customer was admitted.
func (c *customers) exact() error {
	for _, k := range slices.Concat(c.idle, c.busy) {
		p, rule := k.charge.Hash.Partition(), k.charge.Rule
		owner := c.w.ledger[p].owner
		if !owner.decides() || !owner.store.serving.Has(p) {
			return fmt.Errorf("no owner decides for partition %d", p)
		}
		if count := (&key{charge: k.charge}).countAt(owner); count < k.used || count > k.used+k.unsure {
			return fmt.Errorf("%v counts %d hits, want %d and at most %d more: %v in mode %d, partition %d",
				owner.self, count, k.used, k.unsure, rule.Limit.Algorithm, rule.PartitionMode, p)
		}
	}
	return nil
}

// heal ends all cuts. The counts must be exact within countsBack, and once more when all is in place.
func (c *customers) heal() error {
	w := c.w
	clear(w.cuts)
	if err := w.until("all counts are back", countsBack, func() bool { return c.exact() == nil }); err != nil {
		return errors.Join(err, c.exact())
	}
	if err := w.recover(5 * time.Second); err != nil {
		return err
	}
	return c.exact()
}

// runRecall cuts two of five nodes off until the others have started partitions cold. It fails unless every
// customer has its exact count again soon after the heal, with the hits of both sides added once.
func runRecall(w *world) (runResult, error) {
	err := w.recall()
	return w.Verdict(), err
}

func (w *world) recall() error {
	side, err := newCut(w, 2)
	if err != nil {
		return err
	}
	c, err := newCustomers(w)
	if err != nil {
		return err
	}
	side.begin()
	if err := c.suffer(w.cfg.Timings.Wait + 3*time.Second); err != nil {
		return err
	}
	if w.reached[partitionCold] == 0 {
		return errors.New("no partition has started cold")
	}
	return c.heal()
}

// runSilences pauses one of five nodes or cuts it off, again and again, until its partitions have moved. It fails
// as runRecall does, and if a partition starts cold: all replicas are in sync.
func runSilences(w *world) (runResult, error) {
	err := w.silence()
	return w.Verdict(), err
}

func (w *world) silence() error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	c, err := newCustomers(w)
	if err != nil {
		return err
	}
	for turn := range silences {
		n, lasts := w.pick(), w.cfg.Timings.Wait+electionMost+time.Second
		if turn%2 == 0 {
			w.Pause(n.self.ID, w.now+int64(lasts), false)
		} else {
			w.isolate(n)
		}
		if err := c.suffer(lasts); err != nil {
			return err
		}
		if cold := w.reached[partitionCold]; cold > 0 {
			return fmt.Errorf("%d partitions started cold when %v went silent", cold, n.self)
		}
		if err := c.heal(); err != nil {
			return err
		}
	}
	return nil
}

// isolate cuts a node off from all others.
func (w *world) isolate(n *node) {
	for _, o := range w.nodes {
		w.Cut(n.self.ID, o.self.ID, true)
		w.Cut(o.self.ID, n.self.ID, true)
	}
}
