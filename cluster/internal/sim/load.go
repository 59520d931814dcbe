package sim

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// The limits of keys. They last for the whole run, so that every hit can be accounted for.
const (
	tightLimit = 65     // clients use it up
	roomyLimit = 10_000 // no client does
	wholeRun   = 300 * 24 * time.Hour
)

// A load is what clients ask. At any time they ask for a few tight keys, and go on to others once those
// have been offered twice their limit: so every fault meets keys that are fresh, half used and used up.
type load struct {
	keys     []*key
	tight    [12]*key
	roomy    [12]*key
	adjusted [5]*key      // roomy ones of each algorithm but permits, to which hits are reported and given back
	shadow   *key         // a tight one that denies nothing
	passing  *bucket.Rule // of keys that are forgotten at once, and keep the stores' clock hands moving
	stopped  bool
	verdict  runResult

	lastDegraded, lastSlow int64 // when the latest check with such an answer was asked
}

// newKey returns an unused key. Every fifth is strict.
func (w *world) newKey(limit int64) *key {
	l := &w.load
	number := len(l.keys)
	rule := &bucket.Rule{
		Limit: bucket.Limit{Algorithm: bucket.Algorithm(1 + number%6), Count: limit, Period: wholeRun}, Version: 1,
		FailMode: bucket.FailLocal, ColdStart: w.cfg.ColdStart,
	}
	switch rule.Limit.Algorithm {
	case bucket.TokenBucket, bucket.LeakyBucket:
		rule.Limit.Burst, rule.Limit.MaxWait = limit, -1
	case bucket.Concurrency:
		rule.Limit.Period, rule.Limit.TTL = 0, wholeRun
	}
	if number%7 == 6 {
		rule.Version = 0 // an inline limit, which no policy has
	}
	if number%5 == 4 {
		rule.PartitionMode, rule.FailMode = bucket.PartitionStrict, bucket.FailClosed
	}
	if number%5 == 2 {
		rule.PartitionMode = bucket.PartitionOpen
	}
	k := &key{number: number, charge: bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: w.rand.Uint64()}, Rule: rule, Hits: 1}}
	l.keys = append(l.keys, k)
	w.ledger.open(k)
	return k
}

// startLoad has clients begin to ask.
func (w *world) startLoad() {
	l := &w.load
	l.passing = &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1000, Period: time.Second, Burst: 10}, Version: 1, FailMode: bucket.FailLocal}
	for i := range l.roomy {
		l.roomy[i] = w.newKey(roomyLimit)
	}
	for i := range l.adjusted {
		l.adjusted[i] = w.newKey(roomyLimit)
	}
	w.ask()
}

// tightKey returns one of the tight keys that clients ask for now. Some are busier than others.
func (w *world) tightKey() *key {
	k := &w.load.tight[min(w.rand.IntN(len(w.load.tight)), w.rand.IntN(len(w.load.tight)))]
	if *k == nil || (*k).offered >= 2*tightLimit {
		*k = w.newKey(tightLimit)
	}
	return *k
}

// shadowKey returns the shadow key that clients ask for now.
func (w *world) shadowKey() *key {
	k := &w.load.shadow
	if *k == nil || (*k).offered >= 3*tightLimit {
		*k = w.newKey(tightLimit)
		(*k).charge.Shadow = true
	}
	return *k
}

// ask sends the next client's check to a node that is ready.
func (w *world) ask() {
	l := &w.load
	if l.stopped {
		return
	}
	w.after(time.Duration(w.rand.ExpFloat64()*float64(w.cfg.Every)), w.ask)
	n := w.nodes[w.rand.IntN(len(w.nodes))]
	if n.dead || n.paused || n.closing || n.view.Self < 0 {
		return
	}
	c, roomy := new(caller), l.roomy[w.rand.IntN(len(l.roomy))]
	for _, k := range l.roomy { // a hand-over is over in a moment, and few checks would meet one by chance
		if p := k.charge.Hash.Partition(); w.ledger[p].owner != nil && !w.ledger[p].owner.store.serving.Has(p) {
			roomy = k
		}
	}
	switch kind := w.rand.IntN(23); {
	case kind < 11:
		n.check(c, w.tightKey())
	case kind < 14: // all or nothing
		n.check(c, w.tightKey(), roomy)
	case kind < 15:
		n.check(c, roomy)
	case kind < 16:
		n.adjust(l.adjusted[w.rand.IntN(len(l.adjusted))])
	case kind < 19:
		n.after(w.between(0, 4*time.Millisecond), c.leave)
		n.check(c, roomy)
	case kind < 20:
		n.peek(w.tightKey())
	case kind < 21:
		n.check(c, w.tightKey(), w.shadowKey())
	case kind < 22: // each for itself
		n.checkEach(c, []*key{w.tightKey()}, []*key{roomy})
	default:
		neighbour := bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: roomy.charge.Hash.Lo}, Rule: l.passing, Hits: 1}
		n.decide(batchOf(neighbour), c, func(int) {})
	}
}

func batchOf(charges ...bucket.Charge) *charge.Batch {
	return &charge.Batch{Items: []charge.Item{{End: int32(len(charges))}}, Charges: charges, Statuses: make([]bucket.Status, len(charges))}
}

// inTime returns done, and fails the run unless that is called by the deadline. A node that is killed
// or paused meanwhile owes no verdict.
func (n *node) inTime(done func(unsure int)) func(unsure int) {
	asked, ended := n.w.now, false
	n.w.after(n.checkTime()+1, func() {
		if !ended && !n.dead && !n.paused && n.woke < asked {
			n.w.fail("a check at %v has no verdict at its deadline", n.self)
		}
	})
	return func(unsure int) {
		ended = true
		done(unsure)
	}
}

// adjust reports a hit of a key, or gives one back.
func (n *node) adjust(k *key) {
	k.charge.Intent = bucket.Report
	if len(k.exact)-k.lost <= k.mayReturn || n.w.rand.IntN(2) == 0 {
		n.check(new(caller), k)
		return
	}
	b := batchOf(k.charge)
	b.Charges[0].Intent = bucket.Return
	k.mayReturn += tries
	n.decide(b, new(caller), func(unsure int) {
		if k.mayReturn += 1 + unsure - tries; unsure == 0 && b.Items[0].Allowed && b.Statuses[0].Degraded == 0 {
			k.returned++ // an overlay gives back only hits that it has
		}
	})
}

// peek asks a node whether a hit of a key would fit. It fails the run if that consumes the hit, or if an owner
// finds room in a key that was used up before.
func (n *node) peek(k *key) {
	w, b, used := n.w, batchOf(k.charge), len(k.exact)
	b.Items[0].Peek = true
	n.decide(b, new(caller), func(int) {
		switch it := &b.Items[0]; {
		case it.Err != nil || b.Statuses[0].Degraded != 0:
		case !it.Allowed:
			w.reach(peekDenied)
		case used >= k.ceiling():
			w.fail("a peek finds room in %v", k)
		}
		if err := w.checkCount(k); err != nil {
			w.fail("after a peek: %w", err)
		}
	})
}

// check asks a node for one hit of each key, all or none, and enters the verdict in the ledger.
func (n *node) check(c *caller, keys ...*key) { n.checkEach(c, keys) }

// checkEach is check for a batch of several items.
func (n *node) checkEach(c *caller, items ...[]*key) {
	w, asked, b := n.w, n.w.now, new(charge.Batch)
	for _, keys := range items {
		first := int32(len(b.Charges))
		b.Items = append(b.Items, charge.Item{First: first, End: first + int32(len(keys))})
		for _, k := range keys {
			b.Charges = append(b.Charges, k.charge)
			k.offered++
			k.open++
		}
	}
	b.Statuses = make([]bucket.Status, len(b.Charges))
	n.decide(b, c, func(unsure int) {
		v := &w.load.verdict
		if took := time.Duration(w.now - asked); n.woke < asked {
			if v.Slowest = max(v.Slowest, took); took >= hop {
				w.load.lastSlow = max(w.load.lastSlow, asked)
			}
		}
		for i, keys := range items {
			it := &b.Items[i]
			statuses := b.Statuses[it.First:it.End]
			w.enterItem(keys, it, statuses, unsure)
			degraded := slices.ContainsFunc(statuses, func(s bucket.Status) bool { return s.Degraded != 0 })
			if v.Answered++; degraded || it.Err != nil && c.ended == nil {
				v.Degraded++
				w.load.lastDegraded = max(w.load.lastDegraded, asked)
			}
		}
	})
}

// enterItem enters the verdict of an item for each of its keys. A shadow denies nothing, and counts a hit only if
// it has room and the item is allowed.
func (w *world) enterItem(keys []*key, it *charge.Item, statuses []bucket.Status, unsure int) {
	room := true
	for i, k := range keys {
		own := *it
		if !k.charge.Shadow {
			room = room && statuses[i].Allowed
		} else if own.Allowed = it.Allowed && statuses[i].Allowed; own.Allowed != it.Allowed {
			w.reach(shadowOverLimit)
		}
		w.enter(k, &own, &statuses[i], unsure)
	}
	if room && it.Err == nil && !it.Allowed {
		w.fail("a check was denied although every enforcing limit had room: %v", keys)
	}
}
