package route

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

// maxRedirects is how often an item follows NOT_OWNER.
const maxRedirects = 2

// queuedHops is how many times its hop an item waits at most, in the queue and for its answer. A hop is
// at most half of the caller's time, so some is left to decide without an answer.
const queuedHops = 1.7

// How long an item waits at one node, on a fast network.
const (
	stoppedTime  = 200 * time.Millisecond // for a partition that is being handed over
	stoppedShare = 0.8                    // of its hop's time, at most
	CatchUpTime  = 100 * time.Millisecond // for a table that another node has
	catchUpShare = 0.4                    // of its hop's time, at most, at a node that it was sent to
)

// retry turns portions that waited to their owners by the newest table, and gives up those that
// have waited long enough.
func (b *Batch) retry() {
	for i := 0; i < len(b.portions); i++ { // reroute may append portions
		switch p := &b.portions[i]; {
		case p.state == stopped && (b.m.Ended != nil || b.patience != 0 && b.m.Since >= b.patience):
			p.on(missed)
		case p.state == stopped:
			b.reroute(i)
		case p.state == behind:
			b.redirect(i)
		}
	}
}

// waits returns until when portions wait for news, 0 if none does.
func (b *Batch) waits() (until time.Duration) {
	if b.some(stopped) {
		if b.patience == 0 {
			b.patience = b.m.Since + max(b.m.stoppedWait(b.hop()), 1)
		}
		until = b.patience
	}
	if b.some(behind) && (until == 0 || b.catchUp < until) {
		until = b.catchUp
	}
	return until
}

// gather makes calls of the undecided portions, for each peer as many as it takes. Portions whose owner
// is out of reach fall back.
func (b *Batch) gather() {
	hop := b.hop()
	for i := 0; i < len(b.portions); i++ { // destination may append portions
		to := b.destination(i)
		for to == nil && b.portions[i].state == unanswered {
			b.fallBack(i)
			to = b.destination(i)
		}
		if to == nil {
			continue
		}
		p := &b.portions[i]
		if p.end-p.first > wire.MaxLimits {
			p.fail(fmt.Errorf("%w: at most %d", charge.ErrTooMany, wire.MaxLimits))
			continue
		}
		c := b.calls.to(to, p.refunding)
		c.Epoch = max(c.Epoch, b.routed.Table.Epoch, p.epoch)
		c.Add(wire.Ask{Kind: p.kind, Via: p.via}, int32(i))
		for j := p.first; j < p.end; j++ {
			c.Charge(b.charges[b.order[j]], b.receipts[j])
		}
	}
	for _, c := range b.calls.open {
		c.start(&b.m, hop)
		c.Latest = b.m.Since + time.Duration(queuedHops*float64(hop))
	}
}

// destination returns the peer to ask for the i-th portion now. It returns nil if no peer can be
// asked, or if this node owns the portion, which is then decided here.
func (b *Batch) destination(i int) Peer {
	p := &b.portions[i]
	if p.state != undecided {
		return nil
	}
	if p.peer == nil && p.owner != none {
		if p.owner == b.routed.Self {
			b.decideHere(p)
			return nil
		}
		p.peer = b.routed.Peers[p.owner]
	}
	if p.peer != nil && p.peer.Reachable() {
		return p.peer
	}
	// The owner may be another one by now.
	if b.m.View.Table.Epoch > b.routed.Table.Epoch && p.mayTurn() {
		was := p.peer
		b.follow(i)
		if p = &b.portions[i]; p.state == undecided && p.peer != was && p.peer != nil && p.peer.Reachable() {
			return p.peer
		}
		if p.state != undecided {
			return nil
		}
	}
	p.on(missed)
	return nil
}

// mayTurn reports whether a portion may go to another owner than it was sent to.
func (p *portion) mayTurn() bool {
	return p.via == wire.Direct && p.kind != wire.Withdraw && p.kind != wire.Refund && p.redirects < maxRedirects
}

// follow reroutes the i-th portion, and counts that as a redirect.
func (b *Batch) follow(i int) {
	b.portions[i].redirects++
	b.reroute(i)
}

// reroute turns the i-th portion to its owner by the newest table. If its charges have several owners, the
// portion keeps those with the same owner as its first charge, and new portions take the others.
func (b *Batch) reroute(i int) {
	v := b.m.View
	owner, rest := b.divide(i, v.ownerOf)
	if rest {
		b.reroute(len(b.portions) - 1)
	}
	p := &b.portions[i]
	p.epoch, p.reached = max(p.epoch, v.Table.Epoch), false
	b.turn(p, owner, wire.Direct)
}

// divide leaves the i-th portion those of its charges that go to the same member as its first one, and
// returns that member. rest reports whether it appended a portion with the other charges.
func (b *Batch) divide(i int, memberOf func(*bucket.Charge) int16) (member int16, rest bool) {
	p := &b.portions[i]
	member = memberOf(&b.charges[b.order[p.first]])
	stay := p.first // the charges before it are this member's
	for j := p.first; j < p.end; j++ {
		if memberOf(&b.charges[b.order[j]]) != member {
			continue
		}
		for k := j; k > stay; k-- { // keeps the order of the others
			b.order[k], b.order[k-1] = b.order[k-1], b.order[k]
			b.receipts[k], b.receipts[k-1] = b.receipts[k-1], b.receipts[k]
			b.statuses[k], b.statuses[k-1] = b.statuses[k-1], b.statuses[k]
		}
		stay++
	}
	if stay == p.end {
		return member, false
	}
	others := *p
	others.first, p.end = stay, stay
	b.portions = append(b.portions, others)
	return member, true
}

// turn has a member of the newest table decide a portion next: another one, this node, or ring.None.
func (b *Batch) turn(p *portion, member int16, via wire.Via) {
	p.on(turned)
	p.via, p.owner, p.peer = via, none, b.m.View.peerAt(member)
	if member != ring.None && member == b.m.View.Self {
		b.decideHere(p)
	}
}

// collect processes the outcomes of the calls.
func (b *Batch) collect() {
	for _, c := range b.calls.open {
		if c.End == Left {
			for i := range c.Items {
				b.portions[c.Items[i].Ref].on(missed)
			}
			continue
		}
		for i := range c.Items {
			it := &c.Items[i]
			p := &b.portions[it.Ref]
			switch {
			case c.End == Abandoned && !c.Queued():
				p.fail(charge.ErrShed) // there was no room for it, however long it waited
			case it.Outcome == 0 && b.m.Ended != nil:
				p.fail(b.m.Ended)
				b.doubt(p)
			case c.Overloaded && it.Outcome == 0:
				p.fail(charge.ErrShed)
				b.doubt(p)
			case c.Overloaded && it.Outcome == wire.Late:
				p.fail(charge.ErrShed)
			default:
				b.recordOutcome(int(it.Ref), c, it)
			}
		}
	}
	b.calls.end()
}

// recordOutcome processes the outcome of the i-th portion's item.
func (b *Batch) recordOutcome(i int, c *Call, it *exchange.Item) {
	p := &b.portions[i]
	switch it.Outcome {
	case wire.Decided:
		copy(b.statusesOf(p), c.Statuses[it.First:it.End])
		if !it.Allowed && b.outOfShare(p) {
			p.overdraw()
			return
		}
		p.on(settled)
		p.allowed, p.released = it.Allowed, it.Released
	case wire.NotOwner:
		if !p.mayTurn() {
			p.on(missed)
			return
		}
		p.told, p.toldEpoch = it.Owner, it.Epoch
		b.redirect(i)
	case wire.Behind, wire.Late: // it was not applied
		if p.askedAgain {
			p.on(missed)
			p.reached = true
		}
		p.askedAgain = true
	case wire.Shed:
		p.fail(charge.ErrShed)
	case wire.NoRight:
		p.on(missed)
		p.reached = true
	default: // Silent, Stale, or no answer
		p.on(missed)
		p.reached = it.Outcome != 0 && !it.Lost
		b.doubt(p)
	}
}

// redirect turns the i-th portion to the owner that an answer named. If this node cannot dial that
// one, or is said to be the owner itself, or if the portion's charges may have several owners, the portion waits
// for the answerer's table.
func (b *Batch) redirect(i int) {
	p, v := &b.portions[i], b.m.View
	to := v.peerAt(v.Find(p.told)) // nil for this node itself
	if v.Table.Epoch < p.toldEpoch && (to == nil || b.scattered(p)) {
		if b.catchUp == 0 {
			b.catchUp = b.m.Since + max(min(b.m.catchUpWait(), b.hop()), 1)
		}
		if b.m.Since < b.catchUp && b.m.Ended == nil {
			p.on(outdated)
			return
		}
	}
	p.on(turned)
	if v.Table.Epoch >= p.toldEpoch {
		if !b.some(behind) {
			b.catchUp = 0 // the partition may move once more
		}
		was, end := p.peer, p.end
		b.follow(i)
		if p = &b.portions[i]; p.state == undecided && p.peer == was && p.end == end && v.Table.Epoch == p.toldEpoch {
			p.on(missed) // it said that it does not own these charges, and its table is this node's
		}
		return
	}
	p.redirects++
	p.epoch = p.toldEpoch
	if to == nil {
		p.on(missed)
		return
	}
	p.peer = to
}

// scattered reports whether the charges of a portion lie in several partitions.
func (b *Batch) scattered(p *portion) bool {
	first := b.charges[b.order[p.first]].Hash.Partition()
	for _, c := range b.order[p.first+1 : p.end] {
		if b.charges[c].Hash.Partition() != first {
			return true
		}
	}
	return false
}
