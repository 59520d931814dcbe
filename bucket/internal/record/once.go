package record

import (
	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// An Applied exists once a settlement or an idempotency key has had its effect on a bucket. Its numbers are 0, or hold
// that [Effect].
type Applied struct{ record }

// AppliedOf returns the record of the charge of a bucket that has a number.
func AppliedOf(t *slots.Table, bucket rules.Hash, number uint64) Applied {
	return Applied{record{t, &kinds[appliedKind], bucket.Xor(rules.Hash{Lo: number}), 0}}
}

// ID returns a hash of the record's bucket and number.
func (a *Applied) ID() rules.Hash { return a.name() }

// Keep writes the record, which is needed until a time, and reports whether memory has room.
func (a *Applied) Keep(domain uint64, now, needed int64) bool {
	return a.open(domain, now, needed) && a.edit(func(s *slots.Slot) {
		s.Until = a.expiry(needed) // an expired one may not have been freed yet
		rewrite(s, now, limit.State{})
	})
}

// Forget removes the record.
func (a *Applied) Forget() { a.edit((*slots.Slot).Discard) }

// A Sender has the number of the last chunk that was counted of one process, in B. It is stored as a window of
// an hour with that many hits, so it reaches the next owner together with the hits that it stands for.
type Sender struct{ record }

// SenderOf returns the record of a process.
func SenderOf(t *slots.Table, process string) Sender {
	return Sender{record{t, &kinds[senderKind], rules.Hash(xxh3.HashString128(process)).Xor(rules.SenderHash), rules.SenderHash.Lo}}
}

// HasLaterChunk reports whether a slot of a copy is a [Sender] that has counted a later chunk than a table has.
func HasLaterChunk(s *slots.Slot, rule *rules.Rule, than *slots.Table) bool {
	if rule.Hash != rules.SenderHash {
		return false
	}
	own := Sender(anyOf(than, s.Name(), rule))
	return !own.Taken() && s.State.B > own.LastChunk()
}

// LastChunk returns the number of the last chunk that was counted, or 0.
func (s *Sender) LastChunk() int64 { return s.read().State.B }

// Time returns when the last chunk was counted.
func (s *Sender) Time() int64 { return s.read().Last }

// SetLastChunk records that a chunk is counted, and reports whether memory has room.
func (s *Sender) SetLastChunk(now, number int64) bool {
	if !s.Exists() {
		rule := &rules.Rule{Limit: rules.SenderLimit, Hash: rules.SenderHash}
		if !s.makeRoom(rule, now) {
			return false
		}
		s.table.Add(s.name(), rule)
	}
	return s.edit(func(sl *slots.Slot) {
		*sl.State.Window(), sl.Last = limit.Window{Start: now, Hits: number, End: now + int64(rules.SenderLimit.Period)}, now
	})
}
