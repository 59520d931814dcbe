// Package varint writes and reads messages that consist of unsigned varints, and of texts that follow their length.
// It is pure.
package varint

import "encoding/binary"

// Append appends numbers.
func Append(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// AppendText appends texts, each after its length.
func AppendText(b []byte, texts ...string) []byte {
	for _, s := range texts {
		b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
	}
	return b
}

// Bit returns 1 for true and 0 for false.
func Bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// A Reader reads bytes of any origin. After a fault it returns zero values.
type Reader struct {
	// Rest has the bytes that are not read yet.
	Rest []byte
	// Bad is set by the first fault.
	Bad bool
}

// More reports whether bytes are left. After a fault there are none.
func (r *Reader) More() bool { return len(r.Rest) > 0 }

// Fail records a fault.
func (r *Reader) Fail() { r.Rest, r.Bad = nil, true }

// Number reads a number.
func (r *Reader) Number() uint64 { return r.UpTo(^uint64(0)) }

// UpTo reads a number. One above most is a fault.
func (r *Reader) UpTo(most uint64) uint64 {
	n, size := binary.Uvarint(r.Rest)
	if size <= 0 || n > most {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[size:]
	return n
}

// Next returns the next n bytes, which are a part of the input.
func (r *Reader) Next(n uint64) (b []byte) {
	if n > uint64(len(r.Rest)) {
		r.Fail()
		return nil
	}
	b, r.Rest = r.Rest[:n], r.Rest[n:]
	return b
}

// Text reads a text, which is a part of the input. One of more than most bytes is a fault.
func (r *Reader) Text(most uint64) []byte { return r.Next(r.UpTo(most)) }
