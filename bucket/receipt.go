package bucket

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"github.com/weir-io/weir/bucket/limit"
)

// A receipt names what a take took.
//
//	bit 63      the reserve of a full store was charged, not the key's own bucket
//	bits 59-62  generation of the bucket, modulo 16: a reset makes receipts void
//	bits 0-58   the time that package limit gave it
//
// A permit's receipt is, below bit 63, 49 bits that cannot be guessed and, in the lowest
// 14, the number of permits. The zero receipt names nothing.
const (
	timeMask  = 1<<limit.TimeBits - 1
	genMask   = 1<<4 - 1
	ofReserve = 1 << 63
)

// stamp puts a bucket's generation to the time in a receipt.
func stamp(ns Receipt, gen uint32) Receipt { return ns&timeMask | Receipt(gen&genMask)<<limit.TimeBits }

// stampedBy reports whether a receipt is of a bucket's present generation.
func stampedBy(receipt Receipt, gen uint32) bool {
	return uint32(receipt>>limit.TimeBits)&genMask == gen&genMask
}

// NewPermit returns the receipt for n permits: the count of permits given so far, by a
// keyed hash. A client that sees its own permits learns nothing of another's.
func (s *Store) NewPermit(n int64) Receipt {
	var count [8]byte
	binary.LittleEndian.PutUint64(count[:], s.permits.Add(1))
	return Receipt(siphash.Hash(s.seed, ^s.seed, count[:]))<<limit.PermitBits&^ofReserve | Receipt(n)
}

// place returns where l remembers n hits in a partition.
func (s *Store) place(p *partition, l *Limit, n int64, take bool) limit.Place {
	m := limit.Place{Heap: p.Heap()}
	if take && l.Algorithm == Concurrency {
		m.Permit = s.NewPermit(n) | p.reserved()
	}
	return m
}

// receipt makes what a step says it took the receipt of a bucket. A permit's is whole, and is recorded as uncopied.
func (p *partition) receipt(status *Status, l *Limit, gen uint32) {
	if l.Algorithm == Concurrency {
		p.AddUncopied(status.Receipt)
		return
	}
	status.Receipt = stamp(status.Receipt, gen) | p.reserved()
}

// reserved returns the bit that the receipts of a partition have.
func (p *partition) reserved() Receipt {
	if p.IsReserve() {
		return ofReserve
	}
	return 0
}
