package route

import (
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// A Peer is another node, as far as routing is concerned.
type Peer interface {
	Process() event.Process
	// Reachable reports whether an item may be sent to the peer now. While its circuit breaker is
	// open, the item for which it returns true is the breaker's try.
	Reachable() bool
	// MayReach reports what Reachable would, and leaves the breaker's try to another item.
	MayReach() bool
	// Steady reports whether the peer has lately answered every item in time.
	Steady() bool
}

// Both packages cut the keys into the same partitions.
var _ = [1]struct{}{}[bucket.Partitions-ring.Partitions]

// A View is a table, with this node's place in it and a peer for each other member. It is immutable.
type View struct {
	Table *ring.Table
	Self  int16  // place of this process among the members; ring.None if it is none
	Named int16  // place of this node's id, whichever process of it the table means
	Peers []Peer // by place; nil for this node and those that cannot be dialled
}

// Find returns the place of a member by its id, ring.None if there is none.
func (v *View) Find(id string) int16 { return int16(v.Table.Find(id)) }

// ownsPartition reports whether this process owns a partition.
func (v *View) ownsPartition(p int) bool {
	return v.Self != ring.None && v.Table.Rows[p].Owner == v.Self
}

// Owns reports whether this process owns the partitions of all charges.
func (v *View) Owns(charges []bucket.Charge) bool {
	if v.Self == ring.None {
		return false
	}
	for i := range charges {
		if v.ownerOf(&charges[i]) != v.Self {
			return false
		}
	}
	return true
}

// ownerOf returns the place of the owner of a charge's partition.
func (v *View) ownerOf(c *bucket.Charge) int16 { return v.Table.Rows[c.Hash.Partition()].Owner }

// replicaOf returns the place of the replica of a charge's partition.
func (v *View) replicaOf(c *bucket.Charge) int16 { return v.Table.Rows[c.Hash.Partition()].Replica }

// mayReach reports whether the member at a place is another node that can be asked.
func (v *View) mayReach(place int16) bool {
	p := v.peerAt(place)
	return p != nil && p.MayReach()
}

// peerAt returns the peer at a place, nil if there is none.
func (v *View) peerAt(place int16) Peer {
	if place == ring.None {
		return nil
	}
	return v.Peers[place]
}
