package route

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

// A step is the last way in which a portion was tried. They come in this order. byStandIn and bySide
// try one member after the other, and the others one node.
type step uint8

const (
	byOwner    step = iota
	byBridge        // the owner, through a member that reaches it: exact
	byReplica       // on the rights that it holds, knowing the owner's counts
	byStandIn       // open limits: at the one member that decides them for the side
	byFailMode      // at this node
	byMember        // on its right, since this node has none
	bySide          // on the shares of the other members that reach neither owner nor replica
	exhausted
)

// fallBack moves the i-th portion, which is unanswered, to the next step. The portion stays unanswered if
// that step does not apply to it.
func (b *Batch) fallBack(i int) {
	p, v := &b.portions[i], b.m.View
	checks := p.kind == wire.Take || p.kind == wire.Peek
	switch {
	case p.refunding || !checks && p.nextStep() == exhausted:
		p.on(givenUp)
		return
	case b.m.Ended != nil:
		p.fail(b.m.Ended)
		return
	}
	if p.doubtful && p.kind == wire.Take {
		// A refund that may have been applied is not repeated: it would free the hits of another request.
		if p = b.separate(i, returns); returns(&b.charges[b.order[p.first]]) {
			p.kind = wire.Peek
		}
	}
	if checks || p.kind == wire.Release {
		if followed := b.followNewOwner(i); followed {
			return
		}
		p = &b.portions[i]
	}
	charges, next := b.chargesOf(p), p.nextStep()
	member, via := ring.None, wire.OnRights
	switch next {
	case byBridge:
		if !p.reached && (!p.doubtful || p.kind != wire.Refund || appliesOnce(&charges[0])) {
			member, via = b.bridge(p, &charges[0]), wire.PassOn
		}
		if member != ring.None { // by its table the partitions may have several owners
			b.divide(i, func(c *bucket.Charge) int16 { return int16(c.Hash.Partition()) })
			p = &b.portions[i]
		}
	case byReplica:
		if checks && b.deniedByOverload(p) {
			p.fail(charge.ErrShed)
			return
		}
		needsOwner := slices.ContainsFunc(charges, func(c bucket.Charge) bool { return strict(c) && !isDeferred(&c) })
		if (checks || p.kind == wire.Release) && !needsOwner {
			member, _ = b.divide(i, v.replicaOf) // gather comes to the rest later
			p = &b.portions[i]
		}
	case byStandIn:
		member = b.standIn(i)
		p = &b.portions[i]
	case byFailMode:
		p = b.separate(i, failsOpen) // those stay here if the others need a member's right
		p.on(turned)
		p.step, p.via, p.peer = next, via, nil
		b.decideHere(p)
		return
	case byMember:
		if !p.overdrawn {
			member = v.memberWithRight(charges, b.statusesOf(p))
		}
	case bySide:
		member = b.sideMember(p)
	default:
		p.on(noneLeft)
		p.allowed = !p.overdrawn && refuse(charges, b.statusesOf(p))
	}
	if p.step = next; member == ring.None {
		p.walked = 0
		return
	}
	b.turn(p, member, via)
}

// followNewOwner starts the i-th portion over if its partition has got another owner while it waited, and reports whether
// it did. A slow owner that hands over becomes the replica, so the further steps would miss the node that has the count.
func (b *Batch) followNewOwner(i int) (followed bool) {
	p, v := &b.portions[i], b.m.View
	if p.step == byOwner {
		p.missedOwner = p.peer
	}
	hasNewerTable := v.Table.Epoch > max(b.routed.Table.Epoch, p.epoch)
	if !hasNewerTable || p.step > byReplica || p.redirects >= maxRedirects {
		return false
	}
	missedOwner := p.missedOwner
	moved := func(c *bucket.Charge) bool { return v.peerAt(v.ownerOf(c)) != missedOwner }
	p = b.separate(i, moved)
	if !moved(&b.charges[b.order[p.first]]) {
		return false
	}
	p.step = byOwner
	b.follow(i)
	return true
}

// nextStep returns the step to try, exhausted if there is none.
func (p *portion) nextStep() step {
	switch {
	case p.walked > 0:
		return p.step
	case p.kind == wire.Take || p.kind == wire.Peek || p.step < byReplica:
		return p.step + 1
	case p.kind == wire.Release && p.step == byReplica:
		return bySide
	}
	return exhausted
}

// strict reports whether a charge denies its item unless an owner with a lease decides it.
func strict(c bucket.Charge) bool { return c.Rule.PartitionMode == bucket.PartitionStrict && !c.Shadow }

// deniedByOverload reports whether a strict charge of a portion would be denied only because its owner is too busy to
// answer. An error says that the check may be repeated, while a denial would be a wrong verdict.
func (b *Batch) deniedByOverload(p *portion) bool {
	v, charges := b.m.View, b.chargesOf(p)
	adjusts := slices.ContainsFunc(charges, func(c bucket.Charge) bool { return c.Intent != bucket.Ask })
	if b.cfg.Overloaded == nil || adjusts {
		return false
	}
	return slices.ContainsFunc(charges, func(c bucket.Charge) bool {
		owner := v.peerAt(v.ownerOf(&c))
		return strict(c) && owner != nil && b.cfg.Overloaded.Delays(owner)
	})
}

// appliesOnce reports whether a charge may be sent again without having its effect twice.
func appliesOnce(c *bucket.Charge) bool {
	return c.Kind().ActsOnce()
}

func returns(c *bucket.Charge) bool   { return c.Intent == bucket.Return && c.Extra == nil }
func failsOpen(c *bucket.Charge) bool { return c.Rule.FailMode == bucket.FailOpen && !c.Shadow }

// separate divides the i-th portion into the charges that have a property and those that have not, and
// returns what is the i-th portion then.
func (b *Batch) separate(i int, has func(*bucket.Charge) bool) *portion {
	b.divide(i, func(c *bucket.Charge) int16 {
		if has(c) {
			return 1
		}
		return 0
	})
	return &b.portions[i]
}

// ownerID returns the id of the node that owns a portion, by the newest that this node has heard.
func (b *Batch) ownerID(p *portion) string {
	t := b.m.View.Table
	if owner := t.Owner(b.charges[b.order[p.first]].Hash.Partition()); owner != nil && t.Epoch >= p.toldEpoch {
		return owner.ID
	}
	return p.told
}

// bridge returns a member that reaches the owner of a portion, ring.None if there is none. The replica
// comes first, since it may be the owner by now. A member that is not steady is passed over: across two bad
// links most takes would be counted, and their answers come too late.
func (b *Batch) bridge(p *portion, c *bucket.Charge) int16 {
	v, owner := b.m.View, b.ownerID(p)
	members := v.Table.Members
	if v.Named != ring.None && members[v.Named].ID == owner && !b.m.replaced() {
		return ring.None
	}
	for i := range members {
		place := int16((int(max(v.replicaOf(c), 0)) + i) % len(members))
		if id := members[place].ID; id != owner && b.m.Reach.Reaches(id, owner) && v.mayReach(place) && v.Peers[place].Steady() {
			return place
		}
	}
	return ring.None
}

// memberWithRight returns the reachable member of lowest rank that has a right for the first charge
// that this node has none for. It returns ring.None if there is none.
func (v *View) memberWithRight(charges []bucket.Charge, statuses []bucket.Status) int16 {
	var lacking *bucket.Charge
	for i := range charges {
		if lacking == nil && !charges[i].Shadow && statuses[i].Degraded == bucket.Closed {
			lacking = &charges[i]
		}
	}
	if lacking == nil {
		return ring.None
	}
	members := len(v.Table.Members)
	first := ring.RightFirst(members, lacking.Hash.Hi)
	for rank := range int(min(int64(members), lacking.Rule.Limit.Most())) { // higher ranks have no right
		if place := int16((first + rank) % members); v.mayReach(place) {
			return place
		}
	}
	return ring.None
}
