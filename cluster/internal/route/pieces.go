package route

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// splitRefund answers a refund whose partitions do not move together, and appends a piece to the frame's items for each
// charge from first on. Each piece waits for its own partition, or is passed on to its own owner. The answer is Silent,
// so the sender does not repeat the refund. Pieces are not answered.
func (r *Receiver) splitRefund(place uint32, first int32) {
	f := r.frame
	whole := f.Items[place]
	for i := first; i < whole.End; i++ {
		piece := whole
		piece.First, piece.End = i, i+1
		f.Items = append(f.Items, piece)
	}
	r.outcome(place, wire.Silent)
}

// maySplit reports whether an item is a refund that follows its partitions to their new owners.
func maySplit(it *wire.Item) bool { return it.Kind == wire.Refund && it.Via == wire.PassOn }

// severalOwners reports whether the partitions of the charges have more than one owner.
func (v *View) severalOwners(charges []bucket.Charge) bool {
	return slices.ContainsFunc(charges, func(c bucket.Charge) bool { return v.ownerOf(&c) != v.ownerOf(&charges[0]) })
}
