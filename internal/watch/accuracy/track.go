package accuracy

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/watch/oracle"
)

// slack is added to every doubt about a time, for what clocks drift and offsets shrink within a round.
const slack = int64(time.Millisecond)

// A track is the history of one key at the judge. The times of its notes are widened by the skew, so that they hold
// by the owner's clock.
type track struct {
	key
	seen [idle]int64 // when it last was of each class

	rule  rule
	limit oracle.Limit
	skew  int64 // of the last round

	from    int64  // no note counts that began before
	whyFrom reason // of from
	sure    int64  // the notes have all hits that were taken since
	whySure reason // of sure
	judged  int64  // notes that ended before have been judged

	waiting  []note // not judged yet
	past     []note // admissions and releases that were
	low      note   // the state that admissions are judged from, if its kind is state
	high     note   // the same for refusals
	findings []finding
}

// A finding is wrong decisions that are not counted yet: what explains them may still become known.
type finding struct {
	over, under int64
	at          int64
}

func newTrack(k key, now int64) *track {
	t := &track{key: k, from: now, whyFrom: byStart, sure: now + rounds(3), whySure: byStart}
	t.seen[min(k.Class, hopeless)] = now
	return t
}

func (k *track) classAt(now int64) class {
	if c := slices.IndexFunc(k.seen[:], func(at int64) bool { return now-at < recent }); c >= 0 {
		return class(c)
	}
	return idle
}

// end forgets the history because of something that happened up to a time.
func (k *track) end(why reason, at int64, t *tally) {
	t.leftOut[why] += checksOf(k.waiting)
	for _, f := range k.findings {
		t.leftOut[why] += f.over + f.under
	}
	from := at + why.after()
	for _, n := range slices.Concat(k.waiting, k.past) {
		from = max(from, n.Recv)
	}
	if k.waiting, k.past, k.findings, k.low = nil, nil, nil, (note{}); from > k.from {
		k.from, k.whyFrom = from, why
	}
	k.doubt(byStart, k.from)
}

// doubt notes that hits may have been taken without a note, up to a time.
func (k *track) doubt(why reason, until int64) {
	if k.high = (note{}); until > k.sure {
		k.sure, k.whySure = until, why
	}
}

// take takes the pages of a round.
func (k *track) take(pages []takenPage, skew, now int64, t *tally) {
	var offset time.Duration
	for _, p := range pages {
		offset = max(offset, p.Offset)
		if p.Rule != (rule{}) && p.Rule != k.rule {
			k.follow(p.Rule, now, t)
		}
	}
	skew += int64(offset) + slack
	if skew, k.skew = max(skew, k.skew), skew; skew > maxSkew {
		k.end(byClock, now+skew, t)
	}
	var notes []note
	for _, p := range pages {
		for _, n := range p.Notes {
			n.Send, n.Recv = n.Send-skew, n.Recv+skew
			k.heed(&n, now, t)
			notes = append(notes, n)
		}
	}
	for _, n := range notes {
		switch {
		case n.Kind >= skipped:
			t.leftOut[n.Why] += n.Checks
		case n.Send <= k.from && n.Kind != released:
			t.leftOut[k.whyFrom] += n.Checks
			k.doubt(byStart, n.Recv)
		default:
			k.waiting = append(k.waiting, n)
		}
	}
	if len(k.waiting) > trackNotes {
		k.waiting, _ = thin(k.waiting, trackNotes, 0)
	}
}

// follow begins a history under another rule.
func (k *track) follow(r rule, now int64, t *tally) {
	if k.rule != (rule{}) {
		k.end(byPolicy, now, t)
	}
	limit, err := r.limit()
	if k.rule, k.limit = r, limit; err != nil {
		k.rule = rule{}
		k.end(byUnsupported, now, t)
	}
}

// heed draws the consequences of a note for the other notes, and for the class of the key.
func (k *track) heed(n *note, now int64, t *tally) {
	switch {
	case n.Kind == broken && n.Why == byUnsupported:
		k.seen = [idle]int64{hopeless: now}
	case n.Kind == refused, n.Kind == skipped && n.Why == byUnsupported:
		k.seen[denied] = now
	case n.Checks > 0:
		k.seen[allowed] = now
	}
	switch {
	case n.Kind == skipped, n.Kind == state, n.Kind == refused:
	case n.Kind == broken, n.Kind == unsure && k.rule.drains(): // a bucket's refund is an estimate
		k.end(n.Why, n.Recv, t)
	case n.Send <= k.judged && n.Recv > k.from: // others were judged without it
		k.end(byDelay, n.Recv, t)
	}
	if n.Kind == added || n.Kind == unsure {
		k.doubt(n.Why, n.Recv+n.Why.after())
	}
}

// confirm counts the findings that nothing has explained for three rounds.
func (k *track) confirm(now int64, t *tally) {
	for len(k.findings) > 0 && k.findings[0].at < now-rounds(4) {
		f := k.findings[0]
		t.judged, t.over, t.under = t.judged+f.over+f.under, t.over+f.over, t.under+f.under
		t.example, k.findings = k.rule, k.findings[1:]
	}
}

// shrink keeps the history within its bounds. No note that is still to be judged began before oldest.
func (k *track) shrink(oldest int64, t *tally) {
	if !k.rule.drains() {
		over := map[uint64]bool{}
		for _, n := range k.past {
			if n.Kind == released && n.Permit != 0 && n.Recv < oldest {
				over[n.Permit] = true
			}
		}
		k.past = slices.DeleteFunc(k.past, func(n note) bool { return over[n.Permit] || n.Recv+k.rule.memory()+slack < oldest })
	}
	if len(k.past) > trackNotes { // the older notes get coarse, and the newest stay as they are
		for i := range k.past {
			if n := &k.past[i]; n.Send <= k.low.Recv {
				n.Why = byStart // it does not count from that state on, nor would the notes that merged with it
			}
		}
		slices.SortFunc(k.past, func(a, b note) int { return cmp.Compare(a.Recv, b.Recv) })
		cut := len(k.past) - trackNotes/4
		old, _ := thin(k.past[:cut], trackNotes/2, 0)
		k.past = append(old, k.past[cut:]...)
	}
	if len(k.past) > trackNotes || len(k.waiting) > trackNotes { // permits do not merge
		k.end(byOverflow, k.judged+rounds(1), t)
	}
	k.past, k.waiting = slices.Clone(k.past), slices.Clone(k.waiting) // without spare capacity
}
