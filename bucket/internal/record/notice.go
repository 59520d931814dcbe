package record

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Notice says that a bucket has reached a share of its quota in one window. It has the hits that were used in A, the
// limit in B, and a bit for each receiver in C. Its index has the window's end and the share. Its generation has two
// flags, and above them the series of the account that has the bucket's name.
type Notice struct{ record }

const (
	// renewed is set in a notice that has replaced an earlier one of its share and window.
	renewed = 1 << iota
	// spent is set if the bucket was reset since the notice, or if the notice was dropped.
	spent
	noticeFlags = iota
)

// NoticeOf returns the notice of a share, in percent, in the window that ends at a time.
func NoticeOf(t *slots.Table, bucket rules.Hash, ends int64, percent uint8) Notice {
	return Notice{record{t, &kinds[noticeKind], bucket, uint64(ends/milli)<<8 | uint64(percent)}}
}

// Notice returns the record as a notice.
func (a Any) Notice() (Notice, bool) { return Notice(a), a.kind == &kinds[noticeKind] }

// Account returns the account that has the name of the notice's bucket.
func (n *Notice) Account() Account {
	s := n.read()
	return Account{n.of, s.Resets() >> noticeFlags}
}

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

// Spent reports whether the bucket was reset since the notice.
func (n *Notice) Spent() bool { return n.read().Gen&spent != 0 }

// Spend records that the bucket was reset, if the notice exists.
func (n *Notice) Spend() { n.edit(func(s *slots.Slot) { s.Gen |= spent }) }

// Write makes the notice one that no receiver has, and reports whether memory has room.
func (n *Notice) Write(domain uint64, series uint32, now, used, of int64) bool {
	existed := n.Exists()
	return n.open(domain, now, n.Ends()) && n.edit(func(s *slots.Slot) {
		s.State, s.Gen = limit.State{A: used, B: of}, series<<noticeFlags
		if existed {
			s.Gen, s.Last = s.Gen|renewed, max(now, s.Last+1)
		}
	})
}

// AddReceivers adds bits to those of the receivers, unless the notice has replaced the one that was reached at a time.
func (n *Notice) AddReceivers(reached, bits int64) {
	s := n.read()
	replaced := s.Gen&renewed != 0 && reached < s.Last
	if s.State.C&bits != bits && !replaced {
		n.edit(func(s *slots.Slot) { s.State.C |= bits })
	}
}

// mergeNotice unites the receivers, unless one notice has replaced the other.
func mergeNotice(r *record, other *slots.Slot, _ *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) {
		switch {
		case other.Gen&renewed != 0 && other.Last > s.Last:
			s.State, s.Gen = other.State, other.Resets()
		case s.Gen&renewed == 0 || s.Last <= other.Last:
			s.State.C |= other.State.C
		}
	})
}
