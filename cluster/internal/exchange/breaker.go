package exchange

import "time"

// When a breaker opens, and how often an open one lets an item through.
const (
	BreakerRow    = 5 // items in a row without an answer
	breakerLeast  = 20
	breakerWindow = time.Second // in which half of at least breakerLeast items had no answer
	retryEvery    = 250 * time.Millisecond
)

// A Breaker is the circuit breaker of one peer. A closed one lets all items pass, an open one
// lets one item try every 250 ms. The first answer closes it. The zero Breaker is closed.
type Breaker struct {
	open     bool
	probe    time.Duration // while open: when the next item may try
	failing  time.Duration // until when the peer counts as failing
	shaky    time.Duration // until when the peer does not count as steady
	row      int           // items without an answer since the last answer
	began    time.Duration // start of the window
	answered int           // in the window
	missed   int           // in the window
}

// Pass reports whether an item may be sent now. If the breaker is open, that item is the try.
func (b *Breaker) Pass(now time.Duration) bool {
	if !b.MayPass(now) {
		return false
	}
	if b.open {
		b.probe = now + retryEvery
	}
	return true
}

// MayPass reports what Pass would, and leaves the try to another item.
func (b *Breaker) MayPass(now time.Duration) bool { return !b.open || now >= b.probe }

// Note counts items that were answered, and items that were not answered in time.
func (b *Breaker) Note(now time.Duration, answered, missed int) {
	if now-b.began >= breakerWindow {
		b.began, b.answered, b.missed = now, 0, 0
	}
	b.answered += answered
	b.missed += missed
	if answered > 0 {
		b.row, b.open = 0, false
	}
	if b.row += missed; missed > 0 {
		b.shaky = now + steadyTime
	}
	all := b.answered + b.missed
	if missed > 0 && (b.row >= BreakerRow || all >= breakerLeast && 2*b.missed >= all) && !b.open {
		b.open, b.probe = true, now+retryEvery
	}
	if missed > 0 && b.open {
		b.failing = now + breakerWindow
	}
}

// Failing reports whether the breaker was open after an item that failed within the last second, or is open
// while the peer is silent. A single answer in between does not end that. A breaker that is open only
// because no item has tried the peer since counts for two more seconds, which bridges the gaps of thin traffic.
func (b *Breaker) Failing(now time.Duration, silent bool) bool {
	return now < b.failing || b.open && (silent || now < b.failing+2*breakerWindow)
}

// steadyTime is for how long a peer must have missed no item to count as steady.
const steadyTime = 2 * time.Second

// Steady reports whether the peer has lately answered every item in time.
func (b *Breaker) Steady(now time.Duration) bool { return now >= b.shaky }

// Open reports whether the breaker is open.
func (b *Breaker) Open() bool { return b.open }
