package sim

// This file has the trial of package shortcut. Every trial runs the shortcuts, but few ask often enough to take one.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/eventual"
	"github.com/weir-io/weir/cluster/internal/shortcut"
	"github.com/weir-io/weir/internal/limiter/denial"
)

const (
	// reportDelay is how long a node collects estimated hits, as in package forward.
	reportDelay = 8 * time.Millisecond
	// eventualLimit is large enough for each of five members to estimate ten hits at once.
	eventualLimit = 1000
)

// forgetVerdicts gives a node new shortcuts, which know nothing.
func (n *node) forgetVerdicts() { n.shortcuts = shortcut.New(new(denial.Table), n.routing.Overlay) }

// reportSoon sends the node's estimated hits to their owners.
func (n *node) reportSoon() {
	if n.w.cfg.Broken == estimatesNotReported {
		return
	}
	n.after(reportDelay, func() {
		for _, report := range n.shortcuts.TakeReports(nil) {
			b, began := batchOf(report), n.since()
			n.decide(b, new(caller), func(int) {
				ended := eventual.Moment{Now: n.clock().Now, Members: int64(len(n.table.Members))}
				if n.shortcuts.Confirm(eventual.Call{Moment: ended, Began: began}, b) {
					n.reportSoon()
				}
			})
		}
	})
}

// askInTurns asks some nodes in turns for a charge, and returns how many checks were allowed once the last one has its verdict.
func (w *world) askInTurns(c bucket.Charge, nodes []*node, checks int, every time.Duration) (allowed int, _ error) {
	for turn := range checks {
		w.after(time.Duration(turn)*every, func() {
			b := batchOf(c)
			b.Items[0].MayEstimate = c.Eventual
			nodes[turn%len(nodes)].decide(b, new(caller), func(int) {
				if b.Items[0].Allowed {
					allowed++
				}
			})
		})
	}
	err := w.Run(time.Duration(checks)*every + deadline)
	return allowed, err
}

// runShortcuts takes each shortcut. It fails if a denial is repeated after a refund, if an eventual limit admits too much or
// loses a hit, or if nodes that are cut off admit a quota that was used up.
func runShortcuts(w *world) (runResult, error) {
	c, err := newCut(w, 2)
	for _, part := range []func() error{c.refundInAFlood, c.estimate, c.stayExhausted} {
		if err == nil {
			err = part()
		}
	}
	return w.Verdict(), err
}

// farCharge is charge for a key of the whole run whose owner and replica are not on the side.
func (c *cut) farCharge(a bucket.Algorithm, mode bucket.PartitionMode) bucket.Charge {
	for {
		if charge := c.charge(a, wholeRun, mode); !c.reaches(&charge) {
			return charge
		}
	}
}

// refundInAFlood gives one hit back while its key is flooded. The check that follows the refund at once must get that hit.
func (c *cut) refundInAFlood() error {
	const checks, every = 400, time.Millisecond
	w, n, hit := c.w, c.side[0], c.farCharge(bucket.TokenBucket, bucket.PartitionBalanced)
	refund, probe := batchOf(hit), batchOf(hit)
	refund.Charges[0].Intent = bucket.Return
	w.after(checks*every, func() {
		n.decide(refund, new(caller), func(int) { n.decide(probe, new(caller), func(int) {}) })
	})
	allowed, err := w.askInTurns(hit, c.side[:1], checks-20, every) // it ends before the refund, but its denials do not
	if _, repeated := n.shortcuts.Counts(); err == nil && (allowed != sideLimit || repeated == 0 || !probe.Items[0].Allowed) {
		err = fmt.Errorf("a flood got %d of %d hits, with %d repeated denials; the check after a refund is allowed: %v",
			allowed, sideLimit, repeated, probe.Items[0].Allowed)
	}
	return err
}

// estimate asks all nodes for half of an eventual limit, which its owner must then count exactly. Then it asks for too much.
func (c *cut) estimate() error {
	const every = 500 * time.Microsecond
	w, hit := c.w, c.farCharge(bucket.FixedWindow, bucket.PartitionBalanced)
	hit.Eventual, hit.Rule.Limit.Count = true, eventualLimit
	first, err := w.askInTurns(hit, w.nodes, eventualLimit/2, every)
	if err != nil {
		return err
	}
	counted := (&key{charge: hit}).countAt(w.ledger[hit.Hash.Partition()].owner)
	estimated, _ := c.side[0].shortcuts.Counts()
	if first != eventualLimit/2 || counted != eventualLimit/2 || estimated == 0 {
		return fmt.Errorf("of %d hits, %d were admitted and %d counted, and one node estimated %d", eventualLimit/2, first, counted, estimated)
	}
	second, err := w.askInTurns(hit, w.nodes, eventualLimit, every)
	if all := first + second; err == nil && (all < eventualLimit || all > eventualLimit*105/100) {
		err = fmt.Errorf("an eventual limit of %d admitted %d hits, want at most 5 %% more", eventualLimit, all)
	}
	return err
}

// stayExhausted uses an open quota up through the side, and then cuts the side off. Another quota is unused until then.
func (c *cut) stayExhausted() error {
	const checks, every = 4 * sideLimit, 50 * time.Millisecond
	w := c.w
	used, unused := c.farCharge(bucket.FixedWindow, bucket.PartitionOpen), c.farCharge(bucket.FixedWindow, bucket.PartitionOpen)
	before, err := w.askInTurns(used, c.side, checks, every)
	if err != nil {
		return err
	}
	c.begin()
	for _, n := range c.side {
		if w.cfg.Broken == denialsForgotten {
			n.forgetVerdicts()
		}
	}
	during, usedErr := w.askInTurns(used, c.side, checks, every)
	other, unusedErr := w.askInTurns(unused, c.side, checks, every)
	if before != sideLimit || during != 0 || other != sideLimit {
		err = fmt.Errorf("a quota of %d admitted %d hits before a cut and %d in it, and an unused one %d", sideLimit, before, during, other)
	}
	return cmp.Or(usedErr, unusedErr, err)
}
