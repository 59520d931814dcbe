package bucket

import (
	"math/big"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// refundShare gives back hits that a node has taken on its rights, as far as they still count, and reports whether any
// did. That node may not have delivered them yet. The bucket then keeps a credit for those that it lacks.
func (p *partition) refundShare(now int64, c *Charge) bool {
	return p.giveBackOrCredit(now, c.Bucket(), c.Rule, c.Hits, min(c.Extra.Issued, now))
}

// giveBackOrCredit is refundShare for hits that were taken at a time.
func (p *partition) giveBackOrCredit(now int64, name Hash, rule *Rule, hits, taken int64) bool {
	l := &rule.Limit
	n := stillCounted(l, hits, taken, now)
	if n == 0 {
		return false
	}
	credit := record.CreditOf(&p.Table, name)
	earlier, _ := credit.Hits(now)
	back := p.giveBackHeld(now, name, n, taken)
	if back < n {
		credit.Set(rule.Domain, now, l.Forgets(taken), earlier+n-back, taken)
	}
	return true
}

// redeem sets a bucket's credit against hits that a tally has brought.
func (p *partition) redeem(now int64, name Hash, rule *Rule) {
	credit := record.CreditOf(&p.Table, name)
	if hits, taken := credit.Hits(now); hits > 0 {
		back := p.giveBackHeld(now, name, stillCounted(&rule.Limit, hits, taken, now), taken)
		credit.Set(rule.Domain, now, rule.Limit.Forgets(taken), hits-back, taken)
	}
}

// giveBackHeld takes up to n hits that were taken at a time out of a bucket, and returns how many it had.
func (p *partition) giveBackHeld(now int64, name Hash, n, taken int64) (back int64) {
	p.changeHits(name, now, func(sl *slots.Slot, l *Limit, at int64) bool {
		held := p.Hits(sl, at)
		back = min(n, held)
		rest := back
		// A log gives up the entry of these hits first, since other reservations need theirs to be settled.
		isLog := l.Algorithm == SlidingLog || l.Algorithm == SlidingWindow
		if isLog && back > 0 {
			l.Refund(nil, &sl.State, &p.Heap().Arena, at, sl.Last, back, Receipt(taken))
			rest -= held - p.Hits(sl, at)
		}
		l.GiveBack(&sl.State, &limit.Place{Heap: p.Heap()}, at, rest)
		return back > 0
	})
	return back
}

// stillCounted returns how many of n hits that were taken at a time a limit counts at now, at least.
func stillCounted(l *Limit, n, taken, now int64) int64 {
	switch {
	case l.IsBalance():
		return n
	case l.Count == 0 || now >= l.Forgets(taken):
		return 0
	case !l.Drains():
		return n
	}
	drained := new(big.Int).Mul(big.NewInt(now-taken), big.NewInt(l.Count))
	return max(n-drained.Div(drained, big.NewInt(int64(l.Period))).Int64(), 0)
}
