package record

import (
	"encoding/binary"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Name says what a bucket stands for. Its text is spread over records, and begins with its length in two bytes.
type Name struct{ record }

const (
	numberBytes = NumberBits / 8
	partBytes   = perRecord * numberBytes
	nameParts   = 32
	// MaxName is the most bytes of a name.
	MaxName = nameParts*partBytes - 2
)

// nameBytes holds the parts of a name. The last byte lets each number be read as eight bytes.
type nameBytes [nameParts*partBytes + 1]byte

// NameOf returns the name of an account.
func NameOf(t *slots.Table, a Account) Name { return Name{a.record(t, &kinds[nameKind], 0)} }

// Name returns the record as a name, if it is the first part of one.
func (a Any) Name() (Name, bool) { return Name(a), a.kind == &kinds[nameKind] && uint32(a.index) == 0 }

func (n *Name) part(i int) *record { return &record{n.table, n.kind, n.of, n.index + uint64(i)} }

// laterName returns the record that stands for the names of a bucket's later accounts, whose series cannot be listed. It
// follows the last part of the first account's name, and has no numbers.
func laterName(t *slots.Table, bucket rules.Hash) record {
	return Account{Bucket: bucket}.record(t, &kinds[nameKind], nameParts)
}

// HasName reports whether any account of a bucket has a name at now.
func HasName(t *slots.Table, bucket rules.Hash, now int64) bool {
	first, later := NameOf(t, Account{Bucket: bucket}), laterName(t, bucket)
	return first.Holds(now) || later.Holds(now)
}

// Text returns the name, or "" if a part of it is missing.
func (n *Name) Text() string {
	var text nameBytes
	for i := range nameParts {
		s, rule := n.table.Get(n.part(i).name())
		if rule == nil {
			break
		}
		for j, number := range numbersOf(&s.State) {
			binary.LittleEndian.PutUint64(text[i*partBytes+j*numberBytes:], uint64(*number))
		}
		if end := 2 + int(binary.LittleEndian.Uint16(text[:])); end <= (i+1)*partBytes {
			return string(text[2:end])
		}
	}
	return ""
}

// Written returns when the name was last written, or 0.
func (n *Name) Written() int64 { return n.read().Last }

// Write replaces the name, and keeps it for as long as a rule keeps the counters of a day. It reports whether memory has
// room.
func (n *Name) Write(text string, rule *rules.Rule, day int32, now int64) bool {
	needed := max(DayOf(day).Needed(rule.Meter), MonthOf(day+perRecord).Needed(rule.Meter))
	if later := laterName(n.table, n.of); n.Account().Series != 0 {
		if room := later.open(rule.Domain, now, needed); !room {
			return false
		}
		later.edit(func(s *slots.Slot) { s.Until = max(s.Until, later.expiry(needed)) })
	}
	return n.write(text, rule.Domain, now, needed)
}

// Rewrite replaces a name that exists, and leaves its expiry alone. It reports whether memory has room.
func (n *Name) Rewrite(text string, now int64) bool {
	return n.write(text, n.Domain(), now, n.read().Until-n.kind.outlasts)
}

// write also erases the rest of a longer name.
func (n *Name) write(name string, domain uint64, now, needed int64) bool {
	var text nameBytes
	size := copy(text[2:2+MaxName], name)
	binary.LittleEndian.PutUint16(text[:], uint16(size))
	for i := range nameParts {
		part := n.part(i)
		if i*partBytes >= 2+size && !part.Exists() {
			break
		}
		if !part.open(domain, now, needed) {
			return false
		}
		var numbers limit.State
		for j, number := range numbersOf(&numbers) {
			*number = int64(binary.LittleEndian.Uint64(text[i*partBytes+j*numberBytes:]) & (1<<NumberBits - 1))
		}
		part.edit(func(s *slots.Slot) {
			s.Until = max(s.Until, part.expiry(needed))
			rewrite(s, now, numbers)
		})
	}
	return true
}
