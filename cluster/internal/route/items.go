package route

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// split makes the portions of an item: one for each owner of its charges. If several owners decide
// together, shadow charges are portions of their own that wait for the verdict: if they were taken
// first and given back, they would deny others meanwhile.
func (b *Batch) split(item int32, it *charge.Item) {
	kind := wire.Take
	if it.Peek {
		kind = wire.Peek
	}
	owner := func(c int32) int16 { return b.routed.ownerOf(&b.charges[c]) }
	first := none // owner of the enforcing charges, while that is one
	several := false
	for c := it.First; c < it.End; c++ {
		if b.charges[c].Shadow {
			continue
		}
		several = several || first != none && owner(c) != first
		first = owner(c)
	}
	wait := first != none && !it.Peek
	apart := func(c int32) bool { return b.charges[c].Shadow && (several || owner(c) != first) }
	from := len(b.portions)
	for c := it.First; c < it.End; c++ {
		if slices.ContainsFunc(b.portions[from:], func(p portion) bool { return p.owner == owner(c) && p.shadow == apart(c) }) {
			continue
		}
		p := portion{item: item, kind: kind, owner: owner(c), state: undecided, shadow: apart(c), first: int32(len(b.order))}
		if p.shadow && wait {
			p.state = deferred
		}
		for d := c; d < it.End; d++ {
			if owner(d) == p.owner && apart(d) == p.shadow {
				b.order = append(b.order, d)
			}
		}
		p.end = int32(len(b.order))
		b.portions = append(b.portions, p)
	}
}

// decideOwn decides the portions that this node owns. If it refuses one, that item's others become peeks,
// unless a charge has to leave a part of its limit free. The limiter may ask for such an item again, and must then know
// which of a batch's items its other buckets have room for.
func (b *Batch) decideOwn() {
	var refused map[int32]bool // items, here
	for i := range b.portions {
		p := &b.portions[i]
		if p.state != undecided || p.owner == none || p.owner != b.routed.Self {
			continue
		}
		if b.decideHere(p); p.state == decided && !p.allowed {
			p.basis = basis{} // the refusal stands, since the others will keep nothing
			if refused == nil {
				refused = map[int32]bool{}
			}
			refused[p.item] = refused[p.item] || !slices.ContainsFunc(b.chargesOf(p), leavesFree)
		}
	}
	for i := range b.portions {
		if p := &b.portions[i]; p.state == undecided && p.kind == wire.Take && refused[p.item] {
			p.kind = wire.Peek
		}
	}
}

func leavesFree(c bucket.Charge) bool { return c.Leave != 0 }

// decideShadows takes the shadow charges that waited for the verdict if the item is allowed.
// Otherwise they become peeks.
func (b *Batch) decideShadows() {
	if !b.some(deferred) {
		return
	}
	refused := map[int32]bool{} // items that are not allowed
	for i := range b.portions {
		if p := &b.portions[i]; !p.shadow && (p.state != decided || !p.allowed) {
			refused[p.item] = true
		}
	}
	for i := range b.portions {
		p := &b.portions[i]
		if p.state != deferred {
			continue
		}
		if p.on(verdictKnown); refused[p.item] {
			p.kind = wire.Peek
		}
	}
}

// merge makes the portions of each item its verdict. If one refused or failed, those that took give
// back, so that a refusal consumes nothing.
func (b *Batch) merge() {
	slices.SortStableFunc(b.portions, func(a, b portion) int { return int(a.item) - int(b.item) })
	for first, end := 0, 0; first < len(b.portions); first = end {
		it := &b.out.Items[b.portions[first].item]
		it.Allowed = true
		var unbooked []*portion // shadows that no node has decided
		for end = first; end < len(b.portions) && b.portions[end].item == b.portions[first].item; end++ {
			p := &b.portions[end]
			if p.state == failed && p.shadow { // it denies nothing
				p.on(noneLeft)
				p.allowed = false
				refuse(b.chargesOf(p), b.statusesOf(p))
				unbooked = append(unbooked, p)
			}
			it.Allowed = it.Allowed && p.state == decided && (p.allowed || p.shadow)
			if p.state == failed && it.Err == nil {
				it.Err = p.err
			}
		}
		if it.Allowed {
			b.bookShadows(unbooked)
			continue
		}
		for i := first; i < end; i++ {
			if p := &b.portions[i]; p.took() {
				b.refund(p)
			}
		}
	}
}

// bookShadows leaves the metered hits of shadows to their owners, since their request is served.
func (b *Batch) bookShadows(portions []*portion) {
	for _, p := range portions {
		if p.kind == wire.Take {
			b.cfg.deferAll(&b.m, &request{charges: b.chargesOf(p), statuses: b.statusesOf(p)}, true)
		}
	}
}

// refund has a portion give back what it took. The caller waits one hop's time for that, so that a
// client that was refused finds nothing consumed when it asks again. A refund that takes longer
// goes on without the caller.
func (b *Batch) refund(p *portion) {
	kind := wire.Undo(b.statusesOf(p), b.receipts[p.first:p.end])
	if kind == 0 && b.bookedWithoutMemory(p) {
		kind = wire.Withdraw
	}
	if kind == 0 {
		return
	}
	p.on(givenBack)
	p.kind, p.refunding, p.askedAgain = kind, true, false
	b.patience, b.catchUp = 0, 0
	if p.here {
		b.decideHere(p)
	} else if kind == wire.Refund {
		p.via = wire.PassOn // its partition may be handed over meanwhile
	}
}

// bookedWithoutMemory reports whether a portion was allowed on rights by a full overlay. That books the hits, but gives no
// receipt. Its statuses do not say that it was decided on rights, because those of a full owner look the same.
func (b *Batch) bookedWithoutMemory(p *portion) bool {
	onRights := p.via == wire.OnRights || (p.here && !b.m.Leased)
	return onRights && slices.ContainsFunc(b.statusesOf(p), func(s bucket.Status) bool { return s.Degraded == bucket.Memory })
}

// markRows has the owners of metered charges mark their rows, which may have hits that no verdict rests on.
func (b *Batch) markRows(charges []bucket.Charge) {
	for _, c := range charges {
		if c.Day != 0 && !appliesOnce(&c) {
			c.Extra = nil
			b.cfg.Overlay.Defer(b.m.Now, &c, 0, 0)
		}
	}
}

// finish writes down the statuses, and counts the refunds that were not confirmed. A caller that gets no verdict knows that
// its hits may count, and the rows of the others are marked.
func (b *Batch) finish() {
	for i := range b.portions {
		p := &b.portions[i]
		it, unconfirmed := &b.out.Items[p.item], p.refunding && p.state != decided
		if unconfirmed {
			b.unsure++
		}
		if (unconfirmed || p.doubtful) && !it.Peek && it.Err == nil {
			b.markRows(b.chargesOf(p))
		}
		if p.state == failed && !p.refunding {
			continue
		}
		for j := p.first; j < p.end; j++ {
			b.out.Statuses[b.order[j]] = b.statuses[j]
		}
	}
}
