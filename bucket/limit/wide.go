package limit

import "math/bits"

// A wide is an unsigned 128-bit number. Products of a count and a time need it:
// nothing is divided before the end, so nothing is lost.
type wide struct{ hi, lo uint64 }

func mul(a, b uint64) wide {
	hi, lo := bits.Mul64(a, b)
	return wide{hi, lo}
}

func (a wide) add(b wide) wide {
	lo, carry := bits.Add64(a.lo, b.lo, 0)
	hi, _ := bits.Add64(a.hi, b.hi, carry)
	return wide{hi, lo}
}

// sub returns a-b; a must not be less than b.
func (a wide) sub(b wide) wide {
	lo, borrow := bits.Sub64(a.lo, b.lo, 0)
	hi, _ := bits.Sub64(a.hi, b.hi, borrow)
	return wide{hi, lo}
}

// shl returns a shifted left by less than 64 bits; none of those that are set may get lost.
func (a wide) shl(n int) wide { return wide{a.hi<<n | a.lo>>(64-n), a.lo << n} }

// push shifts a left by less than 64 bits, and puts v into those.
func (a *wide) push(v uint64, bits int) {
	*a = a.shl(bits)
	a.lo |= v
}

// pop undoes push, and returns v.
func (a *wide) pop(bits int) (v uint64) {
	v = a.lo & (1<<bits - 1)
	*a = wide{a.hi >> bits, a.lo>>bits | a.hi<<(64-bits)}
	return v
}

func (a wide) cmp(b wide) int {
	switch {
	case a.hi != b.hi:
		if a.hi < b.hi {
			return -1
		}
		return 1
	case a.lo < b.lo:
		return -1
	case a.lo > b.lo:
		return 1
	}
	return 0
}

// div returns quotient and remainder of a/d. A quotient that does not fit is the
// largest there is.
func (a wide) div(d uint64) (q, r uint64) {
	if a.hi == 0 {
		return a.lo / d, a.lo % d
	}
	if a.hi >= d {
		return ^uint64(0), 0
	}
	return bits.Div64(a.hi, a.lo, d)
}

// divUp returns the quotient rounded up.
func (a wide) divUp(d uint64) uint64 {
	q, r := a.div(d)
	if r > 0 {
		q++
	}
	return q
}
