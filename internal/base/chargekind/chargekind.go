// Package chargekind names what a charge does beside changing its bucket's count. The package is pure.
package chargekind

// A Kind follows from the Extra of a charge. A plain charge and one that opens a reservation may also book a turn.
type Kind uint8

// The kinds.
const (
	Plain   Kind = iota
	Opens        // it takes an estimate, and opens a reservation
	Once         // it has its effect once: a settlement, or a report or refund with an idempotency key
	Late         // it is a late report or refund, which also has its effect once
	Cancels      // it cancels a reservation by its id, once
	Names        // it tells the ledger the name of its bucket
)

// ActsOnce reports whether the owner recognises a repetition of such a charge.
func (k Kind) ActsOnce() bool { return k == Once || k == Late || k == Cancels }
