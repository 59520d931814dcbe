package lease

import (
	"slices"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// maxOpen bounds the renewals and the answers that a Holder remembers.
const maxOpen = 16

// A Lease lets its holder decide for the rows it owns. The zero Lease is none.
type Lease struct {
	Sent  event.Time // when the renewal behind it was sent
	Valid bool
}

// Good reports whether the lease holds at now.
func (l Lease) Good(now event.Time, t *event.Timings) bool {
	return l.Valid && now.Since(l.Sent) < t.Lease
}

// A Tenure numbers, from 1, the spans of time in which a process has had a lease without a break. Its rows may
// have had another owner between two of them.
type Tenure uint64

// A Number tells the renewals of one process apart. It rises by one with each.
type Number uint64

// A Holder renews the lease of one process for all its rows.
type Holder struct {
	number  Number     // of the newest renewal
	open    []sent     // renewals without an answer, oldest first
	applied ring.Epoch // epoch of the newest applied table
	answers []answer   // ahead of applied, oldest first
	lease   Lease
}

type sent struct {
	number Number
	at     event.Time
}

type answer struct {
	sent  event.Time
	epoch ring.Epoch
}

// Renew notes that a renewal is sent at now and returns its number.
func (h *Holder) Renew(now event.Time) (number Number) {
	h.number++
	if len(h.open) == maxOpen {
		h.open = slices.Delete(h.open, 0, 1)
	}
	h.open = append(h.open, sent{h.number, now})
	return h.number
}

// Answered notes the leader's answer to a renewal, with the epoch of the leader's table.
// An answer whose table is not applied here waits for it: until then this process may
// think that rows are its own that were taken from it.
func (h *Holder) Answered(number Number, epoch ring.Epoch) {
	i := slices.IndexFunc(h.open, func(s sent) bool { return s.number == number })
	if i < 0 {
		return
	}
	if len(h.answers) < maxOpen { // where the table lags for long, older answers count sooner
		h.answers = append(h.answers, answer{h.open[i].at, epoch})
	}
	h.open = slices.Delete(h.open, 0, i+1)
	h.settle()
}

// Applied notes that the table of an epoch is applied.
func (h *Holder) Applied(epoch ring.Epoch) {
	h.applied = epoch
	h.settle()
}

// settle makes the newest answer whose table is applied the lease.
func (h *Holder) settle() {
	h.answers = slices.DeleteFunc(h.answers, func(a answer) bool {
		if a.epoch > h.applied {
			return false
		}
		if !h.lease.Valid || a.sent.Mono > h.lease.Sent.Mono {
			h.lease = Lease{Sent: a.sent, Valid: true}
		}
		return true
	})
}

// Tick keeps the age that the lease and its renewals have at now, whatever the wall clock says later.
func (h *Holder) Tick(now event.Time) {
	if h.lease.Valid {
		h.lease.Sent = h.lease.Sent.Aged(now)
	}
	for i := range h.open {
		h.open[i].at = h.open[i].at.Aged(now)
	}
	for i := range h.answers {
		h.answers[i].sent = h.answers[i].sent.Aged(now)
	}
}

// Lease returns the newest lease.
func (h *Holder) Lease() Lease { return h.lease }
