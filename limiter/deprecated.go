package limiter

import "github.com/weir-io/weir/bounds"

// Names of release 0215ba2.

// Bounds of a request.
//
// Deprecated: Use [bounds.MaxAttributes], [bounds.MaxName], [bounds.MaxValue] and [bounds.MaxItems].
const (
	MaxAttributes = bounds.MaxAttributes
	MaxName       = bounds.MaxName
	MaxValue      = bounds.MaxValue
	MaxItems      = bounds.MaxItems
)
