package route

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

// A Batch routes the charges of a batch to the nodes that decide them. The zero Batch is ready. A
// Batch that is done may be used again, and keeps its memory.
type Batch struct {
	cfg         *Config
	m           Moment  // of the step at hand
	unconfirmed bool    // this node has decided a portion since m was read
	phases      []phase // that follow
	routed      *View   // by which the portions were made
	out         *charge.Batch
	unsure      int // see Unsure

	charges  []bucket.Charge // of the whole batch
	portions []portion

	// The charges of the portions, portion after portion: their places in charges, and what is known of
	// each of them.
	order    []int32
	receipts []bucket.Receipt
	statuses []bucket.Status

	patience time.Duration // until when portions wait for partitions that are handed over; 0 = not yet
	catchUp  time.Duration // until when portions wait for a table that another node has; 0 = not yet

	calls calls
}

// A phase prepares portions for the next rounds of calls, once all others have come to an end.
type phase func(*Batch)

// takePhases decide the items of a batch, as package charge says it.
var takePhases = []phase{(*Batch).decideShadows, (*Batch).merge, (*Batch).finish}

// Take begins to decide the items at some places of a batch, and returns what to do first. Allowed,
// Err and the statuses of those items are set once the Batch is done.
func (b *Batch) Take(cfg *Config, m Moment, batch *charge.Batch, places []int32) Todo {
	b.begin(cfg, m, batch.Charges, takePhases)
	b.out = batch
	for _, i := range places {
		it := &batch.Items[i]
		if len(m.View.Table.Members) == 0 {
			it.Err = charge.ErrStarting
			continue
		}
		if it.Allowed && !it.Peek { // ConfirmOwn has withheld that answer
			b.markRows(batch.Charges[it.First:it.End])
		}
		b.split(i, it)
	}
	b.ready()
	b.decideOwn()
	return b.next()
}

// Each begins to do the same with each charge at its owner: a refund, a reset or a release. It
// returns what to do first. receipts has one for each charge, or is nil.
func (b *Batch) Each(cfg *Config, m Moment, kind wire.Kind, charges []bucket.Charge, receipts []bucket.Receipt) Todo {
	b.begin(cfg, m, charges, nil)
	for i := range charges {
		at := int32(i)
		b.order = append(b.order, at)
		owner := m.View.ownerOf(&charges[i])
		b.portions = append(b.portions, portion{item: at, kind: kind, owner: owner, state: undecided, first: at, end: at + 1})
	}
	b.ready()
	copy(b.receipts, receipts)
	return b.next()
}

func (b *Batch) begin(cfg *Config, m Moment, charges []bucket.Charge, phases []phase) {
	*b = Batch{
		cfg: cfg, m: m, phases: phases, routed: m.View, charges: charges, portions: b.portions[:0],
		order: b.order[:0], receipts: b.receipts[:0], statuses: b.statuses[:0], calls: b.calls,
	}
}

// ready makes room for what is known of each charge.
func (b *Batch) ready() {
	n := len(b.order)
	b.receipts, b.statuses = slices.Grow(b.receipts, n)[:n], slices.Grow(b.statuses, n)[:n]
	clear(b.receipts)
	clear(b.statuses)
}

// Step takes up the answers to the last calls and returns what to do next.
func (b *Batch) Step(m Moment) Todo {
	b.m = m
	b.confirm()
	b.collect()
	return b.next()
}

// next returns the next Todo. It runs phases until one of them needs the caller, or none is left.
func (b *Batch) next() Todo {
	for {
		if b.retry(); b.unconfirmed { // before any wait, after which a new lease would hide a gap
			return Todo{Again: true}
		}
		if b.gather(); len(b.calls.open) > 0 {
			return Todo{Calls: b.calls.open, MayShed: true}
		}
		if b.unconfirmed {
			return Todo{Again: true}
		}
		if until := b.waits(); until > 0 {
			return Todo{Wait: until}
		}
		if len(b.phases) == 0 {
			return Todo{Done: true}
		}
		b.phases[0](b)
		b.phases = b.phases[1:]
	}
}

// Unsure returns how many takes may stay counted although no verdict rests on them: those without an
// answer, those whose answer was withheld, and those whose refund was not confirmed.
func (b *Batch) Unsure() int { return b.unsure }

// Released returns how many permits were released, and the first error there was.
func (b *Batch) Released() (n uint64, err error) {
	for i := range b.portions {
		p := &b.portions[i]
		switch {
		case p.state == decided:
			n += p.released
		case err != nil:
		case p.err != nil:
			err = p.err
		case b.m.Ended != nil:
			err = b.m.Ended
		default:
			err = fmt.Errorf("%w: %s", charge.ErrUnreached, b.ownerID(p))
		}
	}
	return n, err
}

// Undecided yields the places of the charges of [Batch.Each] that no node has decided.
func (b *Batch) Undecided() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range b.portions {
			if p := &b.portions[i]; p.state != decided && !yield(int(p.item)) {
				return
			}
		}
	}
}

// some reports whether a portion is in a state.
func (b *Batch) some(state portionState) bool {
	return slices.ContainsFunc(b.portions, func(p portion) bool { return p.state == state })
}

// chargesOf returns the charges of a portion.
func (b *Batch) chargesOf(p *portion) []bucket.Charge {
	places := b.order[p.first:p.end]
	if first, last := places[0], places[len(places)-1]; int(last-first) == len(places)-1 {
		return b.charges[first : last+1]
	}
	charges := make([]bucket.Charge, len(places))
	for i, c := range places {
		charges[i] = b.charges[c]
	}
	return charges
}

// statusesOf returns where the statuses of a portion's charges are.
func (b *Batch) statusesOf(p *portion) []bucket.Status { return b.statuses[p.first:p.end] }

// decideHere has this node decide a portion. The portion may have to wait, or be another node's by now.
func (b *Batch) decideHere(p *portion) {
	d := b.cfg.decide(&b.m, request{
		kind: p.kind, via: p.via, failing: p.step == byFailMode,
		charges: b.chargesOf(p), receipts: b.receipts[p.first:p.end], statuses: b.statusesOf(p),
	})
	p.reached = !b.m.replaced()
	switch {
	case d.wait || d.Outcome == wire.NotOwner:
		p.on(held)
	case d.Outcome == wire.Decided && !d.Allowed && b.outOfShare(p):
		p.overdraw()
	case d.Outcome == wire.Decided:
		p.on(settled)
		p.here, p.basis, p.allowed, p.released = true, d.basis, d.Allowed, d.Released
		b.unconfirmed = b.unconfirmed || d.basis != basis{}
	default:
		p.on(missed)
	}
}

// confirm withholds what this node decided on a lease or on loans that have ended since: another
// node may have decided meanwhile.
func (b *Batch) confirm() {
	if !b.unconfirmed {
		return
	}
	b.unconfirmed = false
	for i := range b.portions {
		p := &b.portions[i]
		if p.basis != (basis{}) && !p.basis.holds(&b.m, b.chargesOf(p)) {
			b.cfg.undoWithheld(&b.m, p.basis, b.chargesOf(p), b.receipts[p.first:p.end])
			p.on(withheld)
			p.here = false
			b.doubt(p)
		}
		p.basis = basis{}
	}
}

// doubt notes that a portion may have been applied without an answer that counts.
func (b *Batch) doubt(p *portion) {
	if p.doubtful = true; p.kind == wire.Take {
		b.unsure++
	}
}

// none is the owner of a portion that turn has rerouted.
const none = ring.None
