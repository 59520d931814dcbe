package bucket

import "github.com/weir-io/weir/bucket/limit"

// Names of release 0215ba2.

// MaxFull bounds the time from an empty bucket to a full burst.
//
// Deprecated: Use [limit.MaxFull].
const MaxFull = limit.MaxFull
