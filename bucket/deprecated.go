package bucket

import "github.com/weir-io/weir/bucket/limit"

// Names of release 0215ba2.

// MaxFull bounds the time from an empty bucket to a full burst.
//
// Deprecated: Use [limit.MaxFull].
const MaxFull = limit.MaxFull

// Abreast is how many charges are best touched at once.
//
// Deprecated: Use a [Lookahead].
const Abreast = 32

// Touch brings what Take of these charges will read into the cache. It changes nothing.
//
// Deprecated: Use a [Lookahead].
func (s *Store) Touch(charges []Charge) { new(Lookahead).Before(s, charges, len(charges)) }
