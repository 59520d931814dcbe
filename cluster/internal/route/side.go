package route

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// leastHop is the shortest wait for which a further member of the side is asked. With less time the caller
// would get an error in place of this node's verdict.
const leastHop = 5 * time.Millisecond

// standIn returns the next member to decide the open limits of the i-th portion, ring.None if that is this
// node. All members try a partition's stand-ins in the same order, so those that reach each other come to
// the same one. The portion keeps only such charges, of one partition, or only others.
func (b *Batch) standIn(i int) int16 {
	if charges := b.chargesOf(&b.portions[i]); slices.ContainsFunc(charges, shut) {
		return ring.None // this node denies the portion
	}
	partition, _ := b.divide(i, func(c *bucket.Charge) int16 {
		if c.Rule.PartitionMode != bucket.PartitionOpen || !usesRight(c, true) || c.Shadow {
			return ring.None
		}
		return int16(c.Hash.Partition())
	})
	v := b.m.View
	if partition == ring.None {
		return ring.None
	}
	row := &v.Table.Rows[partition]
	if v.Self != ring.None && (v.Self == row.Owner || v.Self == row.Replica) {
		return ring.None // it knows the count
	}
	member := b.walk(&b.portions[i], int(partition), func(place int16) bool {
		return place == v.Self || place != row.Owner && place != row.Replica && v.mayReach(place)
	})
	if member == v.Self {
		return ring.None
	}
	return member
}

// shut reports whether a charge denies its item if neither owner nor replica decides it.
func shut(c bucket.Charge) bool {
	return strict(c) || c.Rule.FailMode == bucket.FailClosed && !c.Shadow
}

// sideMember returns the next member whose share may have room for a portion, or that may have given its
// permits. It returns ring.None if there is none.
//
// A share is only asked for at a member that reports the owner and the replica as silent. That member would
// decide on its share if a client asked it, so no ceiling rises. Its report still counts for a second after a split
// has ended, because the links of a side return one by one. It then spends only what is left of the same share.
func (b *Batch) sideMember(p *portion) int16 {
	v, charges := b.m.View, b.chargesOf(p)
	row, members := &v.Table.Rows[charges[0].Hash.Partition()], v.Table.Members
	return b.walk(p, int(v.Self)+1, func(place int16) bool {
		if place == row.Owner || place == row.Replica || !v.mayReach(place) {
			return false
		}
		if p.kind == wire.Release {
			return true
		}
		noShare := func(c bucket.Charge) bool {
			return !c.Shadow && ring.Right(len(members), int(place), c.Hash.Hi, c.Rule.Limit.Most()) == 0
		}
		return b.lost(place, row.Owner) && b.lost(place, row.Replica) && !slices.ContainsFunc(charges, noShare)
	})
}

// lost reports whether a member has lately not reached another one, or there is no other one.
func (b *Batch) lost(member, other int16) bool {
	members := b.m.View.Table.Members
	return other == ring.None || members[other].State == ring.Silent || // reports leave those out
		b.m.Reach.LostLately(members[member].ID, members[other].ID)
}

// walk returns the next member that fits, in the order of the table from a place on, and ring.None after the last.
func (b *Batch) walk(p *portion, from int, fits func(place int16) bool) int16 {
	members := len(b.m.View.Table.Members)
	for int(p.walked) < members && b.hop() >= leastHop+b.m.RoundTrip {
		place := int16((from + int(p.walked)) % members)
		if p.walked++; fits(place) {
			return place
		}
	}
	return ring.None
}

// outOfShare reports whether a denied portion might fit the share of another member: nothing but a member's
// own share stood in its way.
func (b *Batch) outOfShare(p *portion) bool {
	if p.step < byFailMode || p.kind != wire.Take && p.kind != wire.Peek {
		return false
	}
	charges, statuses := b.chargesOf(p), b.statusesOf(p)
	for i := range charges {
		c, s := &charges[i], &statuses[i]
		if c.Shadow || s.Allowed {
			continue
		}
		onShare := s.Degraded == bucket.OwnRight || s.Degraded == bucket.Closed
		if !onShare || shut(*c) || c.Rule.PartitionMode == bucket.PartitionOpen || s.RetryAfter == limit.Never {
			return false
		}
	}
	return true
}
