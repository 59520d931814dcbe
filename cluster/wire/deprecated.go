package wire

import "github.com/weir-io/weir/bucket"

// Names of release 0215ba2.

// Rules remembers limits by the bytes they came in.
//
// Deprecated: Use [bucket.RuleReader].
type Rules = bucket.RuleReader
