package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/chargekind"
	"github.com/weir-io/weir/internal/billing/losscause"
)

// An Extra is what only a few charges carry. They wait, reserve hits, report them, return them or refund them.
type Extra struct {
	// Once, unless it is 0, keeps further charges of the bucket with the same number from having an effect.
	Once uint64
	// Name, unless it is empty, says what the bucket stands for in the ledger. It has at most MaxName bytes.
	Name string
	// OnShare is set if the hits that a settlement gives back have no receipt of the owner. They were taken on rights, or
	// an earlier settlement has reported them.
	OnShare bool
	// Deferred lets a node that decides without the owner leave it to the owner to open the reservation. In a settlement it
	// says that this has happened, so the owner may not know the reservation yet.
	Deferred bool
	// Reservation, unless it is 0, is the id of the reservation that a charge opens, or that a charge with Once settles.
	// If the charge's intent is Return, it cancels that reservation.
	Reservation uint64
	// Issued is when the reservation of a settlement was made, in nanoseconds since the Unix epoch, or 0. Beside a Name,
	// it is the time of a call that has waited for the replica, and makes the name wait too.
	Issued int64
	// Age, unless it is 0, makes a report or a refund a late one: its hits happened so long ago. Such a report puts no token
	// bucket in debt, and such a refund frees nothing in a later window.
	Age time.Duration
	// Quiet makes the notices that a late report causes count as sent.
	Quiet bool
	// MaxWait, unless it is 0, lets a token or leaky bucket book hits for a turn that is at most so far away. All such
	// charges of one take get the same turn.
	MaxWait time.Duration
	// Unused is set if a refund is of a turn that was not used. Skipped is then that of the status that booked it.
	Unused  bool
	Skipped time.Duration

	// turn is the time until the turn of a charge with MaxWait. The store sets it and hasTurn in its own copy.
	turn    time.Duration
	hasTurn bool
}

// Kind returns what the charge does beside changing its bucket's count.
func (c *Charge) Kind() chargekind.Kind {
	switch x := c.Extra; {
	case x == nil:
		return chargekind.Plain
	case x.Reservation != 0 && c.Intent == Return:
		return chargekind.Cancels
	case x.Age > 0:
		return chargekind.Late
	case x.Once != 0:
		return chargekind.Once
	case x.Reservation != 0:
		return chargekind.Opens
	case x.Name != "":
		return chargekind.Names
	}
	return chargekind.Plain
}

// once reports whether a charge has an effect only once.
func (c *Charge) once() bool { return c.Kind().ActsOnce() }

// late reports whether a charge is a late report or refund.
func (c *Charge) late() bool { return c.Kind() == chargekind.Late }

// opens returns the id of the reservation that a charge opens, or 0.
func (c *Charge) opens() uint64 {
	if c.Kind() != chargekind.Opens {
		return 0
	}
	return c.Extra.Reservation
}

func (c *Charge) booking() ledger.Booking {
	k := ledger.Booking{Bucket: c.Bucket(), Rule: c.Rule, Day: c.Day}
	if c.Extra != nil {
		k.Admitted, k.Quiet, k.Once = c.Extra.Issued, c.Extra.Quiet, c.Extra.Once
	}
	if c.late() {
		k.Admitted = ledger.UnknownTime // its day may be in a period that has closed
	}
	return k
}

// bookAsked tells the ledger the verdict on a charge that was to be taken. now is the partition's time. A shadow is
// charged only if its request is served, so its hits are booked even if its limit has no room for them.
func (p *partition) bookAsked(status *Status, now int64, c *Charge) {
	k, served := c.booking(), status.Allowed || c.Shadow
	switch {
	case c.Day == 0:
	case served:
		p.books.Taken(status, now, &k, c.Hits)
	default:
		p.books.Denied(status, now, &k)
	}
	if id := c.opens(); id != 0 && served && status.Degraded == 0 {
		p.books.Reserve(status, now, &k, id, c.Hits, chargekind.AttributesOf(c.CheckDigest))
	}
}

// bookApplied tells the ledger of hits that were reported or returned, if they are metered.
func (p *partition) bookApplied(status *Status, now int64, c *Charge) {
	k := c.booking()
	switch {
	case c.Day == 0:
		return
	case c.Intent == Return:
		status.Unnamed = p.books.Returned(now, &k, c.Hits)
	default:
		p.books.Taken(status, now, &k, c.Hits)
	}
	if keyed := c.once() && c.Extra.Issued == 0; keyed && c.Hits != 0 {
		p.books.Keyed(now, &k)
	}
}

// bookGivenBack tells the ledger that a take, or a part of it, is given back with a receipt. The ledger also credits hits
// that the bucket has forgotten or never had. A stranger's hits in the reserve were not booked.
func (p *partition) bookGivenBack(now int64, c *Charge, receipt Receipt) {
	k := c.booking()
	settlesFailedOpen := receipt == ofReserve && c.once()
	booked := receipt&ofReserve == 0 || settlesFailedOpen || p.books.Knows(k.Bucket, k.Rule, now)
	if c.Day != 0 && booked && (receipt != 0 || c.once()) {
		p.books.Refunded(now, &k, c.Hits)
	}
}

// applies acts on the Extra of a charge at a time of its partition, and reports false if nothing more is to be done:
// the charge is a repetition, or it cancels a reservation.
func (p *partition) applies(now int64, c *Charge) bool {
	if c.Extra == nil {
		return true
	}
	k, x := c.booking(), c.Extra
	if c.Kind() == chargekind.Cancels {
		if !p.books.Refused(now, &k, x.Reservation, c.CheckDigest) {
			p.cancel(now, &k, x.Reservation)
		}
		return false
	}
	if x.Name != "" && c.Day != 0 {
		p.books.Name(now, &k, x.Name)
	}
	return x.Once == 0 || p.books.Once(now, &k, x.claim())
}

func (x *Extra) claim() ledger.Claim {
	return ledger.Claim{Number: x.Once, Reservation: x.Reservation, Issued: x.Issued, Deferred: x.Deferred, Age: x.Age}
}

// cancel gives back the estimate of a reservation without its receipt, as far as the bucket still counts it.
func (p *partition) cancel(now int64, k *ledger.Booking, id uint64) {
	e := p.books.Cancel(now, k, id)
	if sl, _ := p.Get(k.Bucket); Generation(e.Generation) == generation(&sl) {
		hits := p.oweLackedEstimate(now, k, e.Hits, e.At)
		p.recordChange(now, k.Cancelling(id), hits, func() { p.giveBackOrCredit(now, k.Bucket, k.Rule, hits, e.At) })
	}
}

// openDeferred opens a reservation that another node has admitted without the owner, or closes one that it has withdrawn.
func (p *partition) openDeferred(now int64, t *Tally) {
	d := t.Deferred
	k := ledger.Booking{Bucket: t.Hash.Xor(t.Rule.Hash), Rule: t.Rule, Day: d.Day}
	sl, _ := p.Get(k.Bucket)
	counted := t.Base >= generation(&sl)
	switch {
	case d.Used > 0:
		if dropped := p.books.DropRetake(now, &k, d.Reservation, d.Used); dropped {
			if counted {
				p.giveBackOrCredit(now, k.Bucket, k.Rule, d.Used, now)
			}
			return
		}
		p.books.ReserveDeferred(now, &k, d.Reservation, d.Used, counted)
		if p.books.Cancelled(now, &k, d.Reservation) {
			p.cancel(now, &k, d.Reservation)
		}
	case d.Used < 0:
		if due := p.books.Withdraw(now, &k, d.Reservation, -d.Used); due {
			return
		}
		// A cancel has given the hits back, and so has the other node.
		if k.Day != 0 {
			p.books.Deferred(now, &k, -d.Used, 0)
		}
		p.changeHits(k.Bucket, now, func(sl *slots.Slot, l *Limit, at int64) bool {
			return counted && l.Report(&sl.State, &limit.Place{Heap: p.Heap()}, at, -d.Used)
		})
		p.redeem(now, k.Bucket, t.Rule)
	}
}

// A Deferred is what a node leaves to a bucket's owner, which it could not reach.
type Deferred struct {
	Day int32
	// Used and Denied are booked on that day.
	Used, Denied int64
	// With Once, the hits of the tally are reported or returned as Intent says, unless that was done before.
	// Without Once, Deferred opens the reservation with Used as its estimate, and books nothing. The Base of its tally is
	// 0 if no share has counted those hits.
	Extra
	Intent Intent
	// LostSince, unless it is 0, is the time from which the node has lost bookings of the partition. LostUntil is the end
	// of that, or 0 if it may have lasted until now.
	LostSince, LostUntil int64
	LostCause            losscause.Cause
}

// addDeferred does what a tally leaves to the owner, and reports whether memory has room for its hits. now is the
// partition's time, and shift is how far that is ahead of the sender's.
func (s *Store) addDeferred(p *partition, now, shift int64, t *Tally) (room bool) {
	d := t.Deferred
	if d.Deferred && d.Once == 0 {
		p.openDeferred(now, t)
		return true
	}
	c := &Charge{Hash: t.Hash, Rule: t.Rule, Intent: d.Intent, Day: d.Day, Extra: &d.Extra}
	for _, cell := range t.Cells {
		c.Hits += int64(cell.Val)
	}
	if c.late() && len(t.Cells) > 0 { // the hits have aged while the sender kept them
		c.Extra = new(d.Extra)
		c.Extra.Age = max(d.Age, time.Duration(now-limit.Clamp(t.Cells[0].At)))
	}
	if d.LostSince != 0 {
		p.books.Lost(d.LostCause, d.LostSince, d.LostUntil, now)
	}
	if c.Day != 0 && d.Once == 0 {
		p.books.Deferred(now, new(c.booking()), d.Used, d.Denied)
	}
	first := p.applies(now, c)
	if !first || c.Hits == 0 {
		return true
	}
	var status Status
	p.recordChange(now, c.booking(), c.Hits, func() {
		// The cells of a tally would fill a token bucket only up to its burst, and a report may go beyond that.
		adjusted := (c.Intent == Return || (c.Rule.Limit.Drains() && !c.late())) && s.adjustIn(&status, p, c.Bucket(), now, c)
		room = true
		if c.Intent == Report && !adjusted {
			room = s.addHits(p, now, shift, t)
			s.askAll(&status, p, c.Bucket(), now, c.Rule, 0, false) // notices depend on what is left
		}
	})
	status.Allowed = true
	p.bookApplied(&status, now, c)
	return room
}
