package overlay

import (
	"cmp"
	"math"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/chargekind"
	"github.com/weir-io/weir/internal/billing/losscause"
)

// A deferral names what is gathered in one deferred tally.
type deferral struct {
	bucket bucket.Hash
	day    int32
	once   uint64
	// opens is the id of the reservation that the tally opens, or 0.
	opens uint64
}

// deferralOf returns the name of a deferred tally.
func deferralOf(t *bucket.Tally) deferral {
	d := t.Deferred
	key := deferral{bucket: t.Hash.Xor(t.Rule.Hash), day: d.Day, once: d.Once}
	if d.Deferred && d.Once == 0 {
		key.opens = d.Reservation
	}
	return key
}

// deferredBytes is what a deferred tally takes without its name, with its places in the map and the list.
const deferredBytes = 320

// Defer keeps something for the owner of a charge's bucket: a booking of used and denied on the charge's day, or what
// its Extra says. It reports whether the ledger wants the bucket's name, and whether memory has room.
func (o *Overlay) Defer(now int64, c *bucket.Charge, used, denied int64) (unnamed, ok bool) {
	var extra bucket.Extra
	if c.Extra != nil && c.Intent != bucket.Ask { // DeferReservation opens a reservation
		extra = *c.Extra
	}
	place, key := c.Hash.Partition(), deferral{bucket: c.Bucket(), day: c.Day, once: extra.Once}
	p := &o.partitions[place]
	defer o.OnDefer()
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.deferrals[key]
	if d == nil {
		if !p.memory.reserve(accountOf(c.Rule), deferredBytes, deferredRatio) {
			if extra == (bucket.Extra{}) && p.deferrals[deferral{}] == nil { // one such tally a partition needs no room
				lost := &bucket.Deferred{LostSince: max(now, 1), LostCause: losscause.Memory}
				o.addDeferred(deferral{}, bucket.Tally{Hash: c.Hash, Rule: c.Rule, Deferred: lost})
			}
			return false, false
		}
		d = &bucket.Deferred{Day: c.Day, Intent: c.Intent, Extra: extra}
		d.Name = "" // it is set below, if memory has room
		d.Deferred = extra.Deferred && extra.Once != 0
		t := bucket.Tally{Hash: c.Hash, Rule: c.Rule, Deferred: d}
		if extra.Once != 0 && c.Hits > 0 {
			t.Cells = []limit.Cell{{At: limit.Clamp(now - int64(extra.Age)), Val: uint64(c.Hits)}}
		}
		o.addDeferred(key, t)
	}
	d.Used, d.Denied = d.Used+used, d.Denied+denied
	if d.Name == "" && p.memory.reserve(accountOf(c.Rule), int64(len(extra.Name)), deferredRatio) {
		d.Name = extra.Name
	}
	return d.Name == "" && c.Day != 0, true
}

// DeferReservation leaves it to the owner to open the reservation of a charge that was admitted, if its Extra allows that.
// Negative hits withdraw it. counted says whether the overlay has taken the hits, or given them back. A reservation that
// finds no room cannot be cancelled. Its booking marks its row as degraded.
func (o *Overlay) DeferReservation(c *bucket.Charge, hits int64, counted bool) {
	if c.Kind() != chargekind.Opens || !c.Extra.Deferred || hits == 0 {
		return
	}
	t := bucket.Tally{Hash: c.Hash, Rule: c.Rule, Deferred: &bucket.Deferred{Day: c.Day, Used: hits}}
	t.Deferred.Deferred, t.Deferred.Reservation = true, c.Extra.Reservation
	key := (c.Bucket().Hi ^ c.Extra.Reservation) | 1<<63 // 0 is a free place
	unrecorded := &o.unrecorded[key%uint64(len(o.unrecorded))]
	if hits < 0 && unrecorded.CompareAndSwap(key, 0) {
		return
	}
	p := &o.partitions[c.Hash.Partition()]
	defer o.OnDefer()
	p.mu.Lock()
	defer p.mu.Unlock()
	if earlier := p.deferrals[deferralOf(&t)]; earlier != nil {
		earlier.Used += hits
		return
	}
	if e := p.byName[c.Bucket()]; e != nil && counted {
		t.Base = cmp.Or(e.generation, math.MaxUint32) // without a copy of the bucket, no reset makes the hits void
	}
	room := (hits < 0 || o.keepsReservation(c)) && p.memory.reserve(accountOf(c.Rule), deferredBytes, deferredRatio)
	if room {
		o.addDeferred(deferralOf(&t), t)
		o.reservations.Add(1)
	} else if hits > 0 {
		unrecorded.Store(key)
	}
}

// keepsReservation reports whether the reservation of a charge may take memory. Reservations get at most half of it, because
// bookings matter more. An unmetered one changes no bill, so it is kept only while half of the memory is free.
func (o *Overlay) keepsReservation(c *bucket.Charge) bool {
	if c.Day == 0 {
		return o.budget.Used() <= o.capacity()/2
	}
	return o.reservations.Load()*deferredBytes <= o.capacity()/2
}

// addDeferred adds a tally to its partition, whose mu is held.
func (o *Overlay) addDeferred(key deferral, t bucket.Tally) {
	place := t.Hash.Partition()
	p := &o.partitions[place]
	if p.deferrals == nil {
		p.deferrals = map[deferral]*bucket.Deferred{}
	}
	p.deferrals[key], p.deferred = t.Deferred, append(p.deferred, t)
	o.unsent[place/64].Or(1 << (place % 64))
}

// closeDeferred moves deferred tallies to those of a chunk, as far as it has room. p.mu is held.
func (o *Overlay) closeDeferred(p *partition, tallies []bucket.Tally) []bucket.Tally {
	n := min(len(p.deferred), MaxTallies-len(tallies))
	for _, t := range p.deferred[:n] {
		if t.Deferred.LostSince != 0 {
			delete(p.deferrals, deferral{})
			continue
		}
		key := deferralOf(&t)
		if key.opens != 0 {
			o.reservations.Add(-1)
		}
		delete(p.deferrals, key)
		p.memory.release(accountOf(t.Rule), deferredBytes+int64(len(t.Deferred.Name)))
	}
	tallies = append(tallies, p.deferred[:n]...)
	if p.deferred = p.deferred[n:]; len(p.deferred) == 0 {
		p.deferred, p.deferrals = nil, nil
	}
	return tallies
}
