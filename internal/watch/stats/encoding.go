package stats

import (
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/varint"
)

// The history, the file and answers are made of numbers, fields and entries. A number is a varint. A field is four
// bytes of length and so many bytes. An entry is an id, a byte with a bit for each count that is not 0, and those counts.

var errDamaged = errors.New("it is damaged")

// maxNameLength is the most bytes of a domain's or a policy's name that is read.
const maxNameLength = 255

// beginField makes room for the length of what is appended next, which endField fills in.
func beginField(b []byte) (_ []byte, from int) { return append(b, 0, 0, 0, 0), len(b) + 4 }

func endField(b []byte, from int) []byte {
	binary.BigEndian.PutUint32(b[from-4:], uint32(len(b)-from))
	return b
}

func appendName(b []byte, n name) []byte { return varint.AppendText(b, n.domain, n.policy) }

// appendEntry appends nothing if all counts are 0.
func appendEntry(b []byte, id uint32, c counts) []byte {
	if c == (counts{}) {
		return b
	}
	b = append(varint.Append(b, uint64(id)), 0)
	mask := len(b) - 1
	for i, n := range c {
		if n != 0 {
			b[mask] |= 1 << i
			b = varint.Append(b, n)
		}
	}
	return b
}

// A reader reads bytes of any origin. After a fault it returns zeros, and has no more.
type reader struct{ varint.Reader }

func readerOf(b []byte) reader { return reader{varint.Reader{Rest: b}} }

func (r *reader) err() error {
	if r.Bad {
		return errDamaged
	}
	return nil
}

func (r *reader) field() []byte {
	if size := r.Next(4); !r.Bad {
		return r.Next(uint64(binary.BigEndian.Uint32(size)))
	}
	return nil
}

func (r *reader) name() name {
	domain := r.Next(r.Number())
	policy := r.Next(r.Number())
	if len(domain) == 0 || max(len(domain), len(policy)) > maxNameLength || !utf8.Valid(domain) || !utf8.Valid(policy) {
		r.Fail()
		return name{}
	}
	return name{string(domain), string(policy)}
}

func (r *reader) entry() (id uint32, c counts) {
	n, mask := r.Number(), r.Number()
	if n > math.MaxUint32 || mask >= 1<<kinds {
		r.Fail()
		return 0, c
	}
	for i := 0; mask != 0; i, mask = i+1, mask>>1 {
		if mask&1 != 0 {
			c[i] = r.Number()
		}
	}
	return uint32(n), c
}

// entries returns the entries that are left. It ends at a fault.
func (r *reader) entries() iter.Seq2[uint32, counts] {
	return func(yield func(uint32, counts) bool) {
		for r.More() {
			if id, c := r.entry(); r.Bad || !yield(id, c) {
				return
			}
		}
	}
}

// entriesOf returns the entries of bytes that this process has written.
func entriesOf(b []byte) iter.Seq2[uint32, counts] { return new(readerOf(b)).entries() }
