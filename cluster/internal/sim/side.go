package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

// sideLimit is the limit of a side's clients. Five members have equal shares of it.
const sideLimit = 15

// A cut has some nodes on one side, away from the quorum.
type cut struct {
	w    *world
	side []*node
}

// newCut lets a world warm up, and chooses its last nodes as the side.
func newCut(w *world, nodes int) (*cut, error) {
	return &cut{w: w, side: w.nodes[len(w.nodes)-nodes:]}, w.warmUp(2 * time.Second)
}

// begin cuts the side off.
func (c *cut) begin() {
	for _, a := range c.side {
		for _, b := range c.w.nodes[:len(c.w.nodes)-len(c.side)] {
			c.w.Cut(a.self.ID, b.self.ID, true)
			c.w.Cut(b.self.ID, a.self.ID, true)
		}
	}
}

// charge returns a hit of a new key.
func (c *cut) charge(a bucket.Algorithm, period time.Duration, mode bucket.PartitionMode) bucket.Charge {
	rule := &bucket.Rule{
		Limit: bucket.Limit{Algorithm: a, Count: sideLimit, Period: period}, Version: 1,
		FailMode: bucket.FailLocal, PartitionMode: mode,
	}
	switch a {
	case bucket.TokenBucket, bucket.LeakyBucket:
		rule.Limit.Burst, rule.Limit.MaxWait = sideLimit, -1
	case bucket.Concurrency:
		rule.Limit.Period, rule.Limit.TTL = 0, period
	}
	if mode == bucket.PartitionStrict {
		rule.FailMode = bucket.FailClosed
	}
	return bucket.Charge{Hash: bucket.Hash{Hi: c.w.rand.Uint64(), Lo: c.w.rand.Uint64()}, Rule: rule, Hits: 1}
}

// reaches reports whether the side has the owner or the replica of a key.
func (c *cut) reaches(charge *bucket.Charge) bool {
	t := c.w.log.table
	row := t.Rows[charge.Hash.Partition()]
	return slices.ContainsFunc(c.side, func(n *node) bool {
		place := int16(t.Find(n.self.ID))
		return place == row.Owner || place == row.Replica
	})
}

// A pace counts the verdicts of clients that ask evenly and below their limit, so that every denial is false.
type pace struct{ asked, denied int }

// keep has a client ask some nodes in turns, at a percentage of its limit, until a virtual time. Its verdicts
// count from an earlier one on.
func (p *pace) keep(charge bucket.Charge, nodes []*node, percent int, from, until int64) {
	w, l := nodes[0].w, &charge.Rule.Limit
	every := max(l.Period, l.TTL) * 100 / time.Duration(percent*sideLimit)
	for at, turn := w.now+int64(w.between(0, every)), 0; at < until; at, turn = at+int64(every), turn+1 {
		w.at(at, func() {
			b := batchOf(charge)
			nodes[turn%len(nodes)].decide(b, new(caller), func(int) {
				if at < from {
					return
				}
				if p.asked++; !b.Items[0].Allowed {
					p.denied++
				}
			})
		})
	}
}

// A greedy is a client that asks for more than its limit, of a key whose owner and replica are out of reach.
// It releases the last permit that it gets, which must make room for one more.
type greedy struct {
	permits
	want, got int
	released  bool
}

// newGreedy returns a client that asks some nodes in turns, from a virtual time on.
func (c *cut) newGreedy(a bucket.Algorithm, mode bucket.PartitionMode, nodes []*node, from int64) *greedy {
	g := &greedy{want: sideLimit}
	g.charge = c.farCharge(a, mode)
	if t := c.w.log.table; mode == bucket.PartitionBalanced {
		g.want = 0
		for _, n := range c.side {
			g.want += int(ring.Right(len(t.Members), t.Find(n.self.ID), g.charge.Hash.Hi, sideLimit))
		}
	}
	if mode == bucket.PartitionOpen { // until pings show who is silent, a check may have no time left for a stand-in
		from += int64(time.Second)
	}
	for turn := range 4 * sideLimit {
		c.w.at(from+int64(turn)*int64(50*time.Millisecond), func() {
			b, n := batchOf(g.charge), nodes[turn%len(nodes)]
			n.decide(b, new(caller), func(int) {
				if !b.Items[0].Allowed {
					return
				}
				if g.got++; a == bucket.Concurrency && g.got == g.want && !g.released {
					g.got, g.released = g.got-1, true
					g.release(n, b.Statuses[0].Receipt)
				}
			})
		})
	}
	return g
}

// runSide cuts two of five nodes off. It fails if they deny a client that asks at 30 % of its limit. It also fails
// unless a greedy client gets exactly their shares, or the limit once if that is open, and the owner counts
// those hits once after the heal. Clients stay with one node, or spread over both.
func runSide(w *world) (runResult, error) {
	c, err := newCut(w, 2)
	if err == nil {
		err = c.actAsOne()
	}
	return w.Verdict(), err
}

func (c *cut) actAsOne() error {
	const window = 5 * time.Second
	w := c.w
	began, ends := w.now+int64(window), w.now+int64(3*window)
	var modest pace
	var greedies []*greedy
	for _, nodes := range [][]*node{c.side[:1], c.side[1:], c.side} {
		for _, mode := range []bucket.PartitionMode{bucket.PartitionBalanced, bucket.PartitionOpen} {
			for a := bucket.Algorithm(1); a <= bucket.Concurrency; a++ {
				modest.keep(c.charge(a, window, mode), nodes, 30, began, ends-int64(deadline))
				greedies = append(greedies, c.newGreedy(a, mode, nodes, began))
			}
		}
	}
	w.at(began, c.begin)
	if err := w.Run(3 * window); err != nil {
		return err
	}
	if modest.denied > 0 {
		return fmt.Errorf("%d of %d checks at 30 %% of the limit were denied", modest.denied, modest.asked)
	}
	clear(w.cuts)
	if err := w.recover(5 * time.Second); err != nil {
		return err
	}
	for _, g := range greedies {
		p := g.charge.Hash.Partition()
		if count := g.countAt(w.ledger[p].owner); g.got != g.want || count != g.got {
			return fmt.Errorf("the side admitted %d hits and the owner counts %d, want %d: %v in mode %d, partition %d",
				g.got, count, g.want, g.charge.Rule.Limit.Algorithm, g.charge.Rule.PartitionMode, p)
		}
	}
	return nil
}
