package shares_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/ring"
)

// A note is a request or an answer on its way. It may arrive any number of times.
type note struct {
	from    event.Process
	to      *node
	borrow  *shares.Borrow
	lent    *shares.Lent
	ignored bool // it has arrived before, or its sender is no member
}

// A network is three members whose notes are delayed, repeated and forged.
type network struct {
	nodes []*node
	notes []*note
	ms    int64
}

// held returns a node's rights for some time to come, so that a longer loan shows too.
func (w *network) held(n *node) (held [8]int64) {
	for i := range held {
		held[i] = n.Held().Of(at(w.ms+200*int64(i)), bucket.Hash{}, 30)
	}
	return held
}

// step steps a node, and sends its request to the others.
func (w *network) step(n *node) {
	b := n.Step(at(w.ms), &n.Situation)
	for _, o := range w.nodes {
		if b != nil && o != n {
			w.notes = append(w.notes, &note{from: n.Self, to: o, borrow: b})
		}
	}
}

func (w *network) deliver(t *rapid.T, m *note) {
	n := m.to
	before := w.held(n)
	if m.lent != nil {
		n.Borrowed(&n.Situation, m.from.ID, m.lent)
	} else if lent := n.Lend(at(w.ms), &n.Situation, m.from, m.borrow); lent != nil && !m.ignored {
		borrower := w.nodes[n.Place(m.from)]
		w.notes = append(w.notes, &note{from: n.Self, to: borrower, lent: lent})
	}
	if after := w.held(n); m.ignored && after != before {
		t.Fatalf("%+v changes the rights of %v from %v to %v", m, n.Self, before, after)
	}
	m.ignored = true
}

// Notes that are repeated or come from strangers change no rights, and no order of notes gives a right two holders.
func TestNotesInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		owner, replica, third := three()
		w := &network{nodes: []*node{owner, replica, third}}
		owner.Leased = false
		replica.Slow = []event.Process{owner.Self}
		for _, n := range w.nodes {
			w.step(n)
		}
		t.Repeat(map[string]func(*rapid.T){
			"wait": func(t *rapid.T) {
				w.ms += rapid.Int64Range(0, 6).Draw(t, "quarters") * 250
				for _, n := range w.nodes {
					w.step(n)
				}
			},
			"lease": func(*rapid.T) {
				owner.Leased = !owner.Leased
				w.step(owner)
			},
			"breaker": func(*rapid.T) {
				third.Slow = replica.Slow[:1-len(third.Slow)]
				w.step(third)
			},
			"deliver all": func(t *rapid.T) {
				for i := 0; i < len(w.notes); i++ {
					w.deliver(t, w.notes[i])
				}
			},
			"deliver one": func(t *rapid.T) {
				w.deliver(t, w.notes[rapid.IntRange(0, len(w.notes)-1).Draw(t, "note")])
			},
			"forge": func(t *rapid.T) {
				round, rows := shares.Round(rapid.Uint64().Draw(t, "round")), ring.Set{rapid.Uint64().Draw(t, "rows") | 1}
				to := w.nodes[rapid.IntRange(0, 2).Draw(t, "to")]
				for _, from := range []event.Process{{ID: "x", Boot: 1}, to.Self} {
					w.deliver(t, &note{from: from, to: to, ignored: true, lent: &shares.Lent{Round: round, Rows: rows}})
					w.deliver(t, &note{from: from, to: to, ignored: true, borrow: &shares.Borrow{Round: round, Rows: rows}})
				}
				w.deliver(t, &note{from: event.Process{ID: "a", Boot: 2}, to: to, ignored: true, borrow: &shares.Borrow{Round: round, Rows: rows}})
			},
			"": func(t *rapid.T) {
				var sums [8]int64
				for _, n := range w.nodes {
					for i, held := range w.held(n) {
						sums[i] += held
					}
				}
				if slices.Max(sums[:]) > 30 {
					t.Fatalf("of a limit of 30 the members hold %v", sums)
				}
			},
		})
	})
}
