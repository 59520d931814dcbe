package accuracy

import (
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/watch/oracle"
)

// maxWeight is the most checks that count as judged for one note. Without it, a flood of refusals would hide the
// share of wrong admissions.
const maxWeight = 8

// The times of events have the skew in them already. What is left covers the rounding of a verdict's durations.
var oracleConfig = oracle.Config{Skew: 10 * time.Microsecond}

// judge judges the waiting notes that ended before a time.
func (k *track) judge(before int64, t *tally) {
	var due, later []note
	oldest := before
	for _, n := range k.waiting {
		if n.Recv < before {
			due = append(due, n)
		} else {
			later, oldest = append(later, n), min(oldest, n.Send)
		}
	}
	k.waiting, k.judged = later, before
	k.seed(due)
	f := finding{at: before, over: k.judgeAdmissions(due, t), under: k.judgeRefusals(due, t)}
	k.past = append(k.past, slices.DeleteFunc(due, func(n note) bool { return n.Kind != admitted && n.Kind != released })...)
	if f.over+f.under > 0 {
		k.findings = append(k.findings, f)
	}
	// A bucket at its limit never forgets a mistake, which would make all later decisions look wrong.
	if f.over > 0 && k.rule.drains() {
		k.low = note{}
	}
	if f.under > 0 || k.high.Recv < before-rounds(15) { // merged notes blunt the judgement from an old state
		k.high = note{}
	}
	k.shrink(oldest, t)
}

// seed takes the first state that the owner has told, if one is lacking.
func (k *track) seed(due []note) {
	var first note
	for _, n := range due {
		if n.Kind == state && n.Send > k.sure && (first.Kind != state || n.Recv < first.Recv) {
			first = n
		}
	}
	if k.low.Kind != state && k.rule.seeds() {
		k.low = first
	}
	if k.high.Kind != state && k.rule.seeds() {
		k.high = first
	}
}

// start returns admissions that leave a fresh bucket in a state.
func (k *track) start(s note) []oracle.Event {
	e := oracle.Event{N: s.Hits, Send: s.Send, Recv: s.Recv, Allowed: true}
	if k.rule.drains() && k.rule.Count > 0 { // whole hits, at the time from which they drain when the state does
		each := float64(k.rule.Period) / float64(k.rule.Count)
		e.N = int64(math.Ceil(float64(s.One) / each))
		early := int64(float64(e.N)*each) - s.One
		e.Send, e.Recv = e.Send-early, e.Recv-early
	}
	if s.Kind != state || e.N < 1 {
		return nil
	}
	return []oracle.Event{e}
}

// admissions returns the events of those admissions among notes that keep accepts.
func (k *track) admissions(keep func(*note) bool, notes []note, releases map[uint64]note) (events []oracle.Event) {
	for i := range notes {
		if n := &notes[i]; n.Kind == admitted && keep(n) {
			events = append(events, event(n, 0, n.Hits, releases))
		}
	}
	return events
}

func event(n *note, id int, hits int64, releases map[uint64]note) oracle.Event {
	r := releases[n.Permit]
	return oracle.Event{
		ID: uint64(id), N: hits, Send: n.Send, Recv: n.Recv, Allowed: n.Kind == admitted, ReleaseSend: r.Send, ReleaseRecv: r.Recv,
	}
}

// releases returns for each permit the time in which it was given back, by however many calls.
func (k *track) releases(due []note) map[uint64]note {
	all := map[uint64]note{}
	for _, notes := range [][]note{k.past, due, k.waiting} {
		for _, n := range notes {
			if n.Kind != released || n.Permit == 0 {
				continue
			}
			if o, again := all[n.Permit]; again {
				n.Send, n.Recv = min(n.Send, o.Send), min(n.Recv, o.Recv)
			}
			all[n.Permit] = n
		}
	}
	return all
}

// judgeAdmissions returns how many due admissions were wrong. It gives the oracle only hits that certainly count.
func (k *track) judgeAdmissions(due []note, t *tally) (over int64) {
	seeded, releases := k.low.Kind == state, k.releases(due)
	counts := func(n *note) bool { return n.Send > k.low.Recv && (seeded || !k.rule.drains()) }
	before := append(k.start(k.low), k.admissions(counts, k.past, releases)...)
	events, asked := slices.Clone(before), int64(0)
	for i := range due {
		switch n := &due[i]; {
		case n.Kind != admitted:
		case !counts(n):
			t.leftOut[byStart] += n.Checks
		default:
			if events, asked = append(events, event(n, i+1, n.One, releases)), asked+1; n.Hits > n.One {
				events = append(events, event(n, 0, n.Hits-n.One, releases))
			}
		}
	}
	if asked == 0 {
		return 0
	}
	// Until a key is known for as long as its limit remembers, only a wrong admission says something.
	over, right, excess := k.ask(events, due, func(n *note) bool { return seeded || n.Send > k.from+k.rule.memory() }, t)
	// Checks at the same time may each fit, and not all together. The brim of a leaky bucket depends on the hits of
	// each check, which merged notes do not tell.
	if excess > 0 && k.rule.Algorithm != oracle.LeakyBucket {
		if old, err := oracle.JudgeEach(k.limit, before, oracleConfig); err == nil {
			more := min(max(int64(math.Ceil(excess-old.Excess))-over, 0), right)
			over, right = over+more, right-more
		}
	}
	t.judged += right
	return over
}

// judgeRefusals returns how many due refusals were wrong. It gives the oracle all hits that may count.
func (k *track) judgeRefusals(due []note, t *tally) (under int64) {
	known := k.sure + k.rule.memory() + slack // from when on all hits are known that count
	if k.high.Kind == state {
		known = k.high.Recv
	} else if k.rule.seeds() {
		known = math.MaxInt64
	}
	var events []oracle.Event
	for i := range due {
		switch n := &due[i]; {
		case n.Kind != refused:
		case n.Send <= known:
			t.leftOut[k.whySure] += n.Checks
		default:
			events = append(events, event(n, i+1, n.One, nil))
		}
	}
	if len(events) == 0 {
		return 0
	}
	counts := func(n *note) bool { return n.Recv >= k.high.Send }
	events = slices.Concat(events, k.start(k.high), k.admissions(counts, slices.Concat(k.past, due, k.waiting), k.releases(due)))
	under, right, _ := k.ask(events, due, func(*note) bool { return true }, t)
	t.judged += right
	return under
}

// ask has the oracle judge events. Those with an ID stand for the due note of that number, counted from 1. It returns
// the checks that were wrong and right, and counts the others as left out. telling says if a note can count as right.
func (k *track) ask(events []oracle.Event, due []note, telling func(*note) bool, t *tally) (wrong, right int64, excess float64) {
	answers, err := oracle.JudgeEach(k.limit, events, oracleConfig)
	for _, e := range events {
		if e.ID == 0 {
			continue
		}
		n := &due[e.ID-1]
		weight, rest := min(n.Checks, maxWeight), byOverflow
		switch {
		case err != nil:
			weight, rest = 0, byUnsupported
		case slices.Contains(answers.Wrong, e.ID):
			wrong += weight
		case slices.Contains(answers.Ambiguous, e.ID):
			weight, rest = 0, byEdge
		case !telling(n):
			weight, rest = 0, byStart
		default:
			right += weight
		}
		t.leftOut[rest] += n.Checks - weight
	}
	return wrong, right, answers.Excess
}
