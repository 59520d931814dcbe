// Package bounds holds what the protocol allows: how names are spelled, and how long and
// how many names, values and items may be.
//
// Everything that reads or writes requests and documents holds to these numbers, so that
// no part accepts what another refuses. The package has no state.
package bounds

import "math"

// Bounds of a request and of a batch.
const (
	MaxAttributes = 32
	MaxName       = 64             // characters of a domain, or of an attribute's, policy's, limit's or node's name
	MaxValue      = 2048           // bytes of an attribute's value, which is UTF-8
	MaxHits       = math.MaxUint32 // of one request
	MaxItems      = 10_000         // requests of a batch, permits of a release
)

// Bounds of messages, in bytes. A client must be ready to receive an answer of MaxAnswer.
const (
	MaxMessage      = 1 << 20 // to Limiter, and the body of a check over HTTP
	MaxAdminMessage = 5 << 20 // to Admin
	MaxAnswer       = 8 << 20
)

// MaxDocument is the largest policy document in bytes.
const MaxDocument = 4 << 20

// MaxChange is the most bytes that the documents of one change have together.
const MaxChange = 64 << 20

// NameRule says to a person what a name is.
const NameRule = "1 to 64 characters of A-Z a-z 0-9 _ . : -"

// nameBytes tells the characters of names.
var nameBytes = func() (ok [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.:-") {
		ok[c] = true
	}
	return ok
}()

// NameByte reports whether c may stand in a name.
func NameByte(c byte) bool { return nameBytes[c] }

// IsName reports whether s is a name as NameRule says.
func IsName(s string) bool {
	if len(s) < 1 || len(s) > MaxName {
		return false
	}
	for i := range len(s) {
		if !nameBytes[s[i]] {
			return false
		}
	}
	return true
}
