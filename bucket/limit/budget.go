package limit

import "sync/atomic"

// A Budget is bytes that several arenas share. It is safe for concurrent use.
type Budget struct {
	used atomic.Int64 // with those that are lent or borrowed
	lent atomic.Int64 // to other budgets
	most int64
	// lender has the bytes beyond most. It is nil if there are none.
	lender *Budget
}

// NewBudget returns a budget of so many bytes.
func NewBudget(most int64) *Budget { return &Budget{most: most} }

// LendTo lets another budget go beyond its own bytes by borrowing those of b. All borrowers together get at most half of
// what b's own users leave free. It is called before the borrower's first use.
func (b *Budget) LendTo(borrower *Budget) { borrower.lender = b }

// Reserve reserves n more bytes and reports whether there were as many.
func (b *Budget) Reserve(n int64) bool {
	for {
		used := b.used.Load()
		loan := b.beyond(used+n) - b.beyond(used)
		if loan > 0 && (b.lender == nil || !b.lender.lend(loan)) {
			return false
		}
		if b.used.CompareAndSwap(used, used+n) {
			return true
		}
		b.repay(loan)
	}
}

// Release returns n bytes to the budget.
func (b *Budget) Release(n int64) {
	used := b.used.Add(-n)
	b.repay(b.beyond(used+n) - b.beyond(used))
}

// Used returns how many bytes are taken.
func (b *Budget) Used() int64 { return b.used.Load() }

// Borrowed returns how many of the taken bytes are the lender's. They count in the lender's Used too.
func (b *Budget) Borrowed() int64 { return b.beyond(b.used.Load()) }

// Free returns how many more bytes can be reserved.
func (b *Budget) Free() int64 {
	free := b.most - b.used.Load()
	if b.lender == nil {
		return free
	}
	return max(free, 0) + b.lender.lendable()
}

// beyond returns by how much a number of bytes exceeds the budget's own.
func (b *Budget) beyond(used int64) int64 { return max(used-b.most, 0) }

func (b *Budget) lendable() int64 { return max(b.Free()-b.lent.Load(), 0) / 2 }

func (b *Budget) lend(n int64) bool {
	if n > b.lendable() || !b.Reserve(n) {
		return false
	}
	b.lent.Add(n)
	return true
}

func (b *Budget) repay(loan int64) {
	if loan > 0 {
		b.lender.lent.Add(-loan)
		b.lender.Release(loan)
	}
}
