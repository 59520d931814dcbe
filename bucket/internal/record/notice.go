package record

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Notice says that a bucket has reached a share of its quota in one window. It has the hits that were used in A, the
// limit in B, and a bit for each receiver in C. Its index has the window's end and the share.
type Notice struct{ record }

// NoticeOf returns the notice of a share, in percent, in the window that ends at a time.
func NoticeOf(t *slots.Table, bucket rules.Hash, ends int64, percent uint8) Notice {
	return Notice{record{t, &kinds[noticeKind], bucket, uint64(ends/milli)<<8 | uint64(percent)}}
}

// Notice returns the record as a notice.
func (a Any) Notice() (Notice, bool) { return Notice(a), a.kind == &kinds[noticeKind] }

// Percent returns the share that was reached.
func (n *Notice) Percent() uint8 { return uint8(n.index) }

// Ends returns when the window ends.
func (n *Notice) Ends() int64 { return int64(n.index>>8) * milli }

// Reached returns when the share was reached, and the hits and the limit at that time.
func (n *Notice) Reached() (at, used, of int64) {
	s := n.read()
	return s.Last, s.State.A, s.State.B
}

// Receivers returns a bit for each receiver that has the notice.
func (n *Notice) Receivers() int64 { return n.read().State.C }

// Create writes a notice that does not exist, and reports whether memory has room.
func (n *Notice) Create(domain uint64, now, used, of int64) bool {
	return n.open(domain, now, n.Ends()) && n.edit(func(s *slots.Slot) { s.State = limit.State{A: used, B: of} })
}

// AddReceivers adds bits to those of the receivers, if the notice exists.
func (n *Notice) AddReceivers(bits int64) {
	if n.Receivers()&bits != bits {
		n.edit(func(s *slots.Slot) { s.State.C |= bits })
	}
}

func mergeNotice(r *record, other *slots.Slot, _ *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) { s.State.C |= other.State.C })
}
