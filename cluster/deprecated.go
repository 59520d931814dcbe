package cluster

import "github.com/weir-io/weir/charge"

// Names of release 0215ba2.

type (
	// A Batch is items to decide together.
	//
	// Deprecated: Use [charge.Batch].
	Batch = charge.Batch
	// An Item is the charges of one request.
	//
	// Deprecated: Use [charge.Item].
	Item = charge.Item
	// A Permit names what a concurrency limit handed out.
	//
	// Deprecated: Use [charge.Permit].
	Permit = charge.Permit
)

// Reasons why nothing was decided. They may be wrapped.
//
// Deprecated: Use [charge.ErrStarting], [charge.ErrShed], [charge.ErrTooMany] and [charge.ErrUnreached].
var (
	ErrStarting  = charge.ErrStarting
	ErrShed      = charge.ErrShed
	ErrTooMany   = charge.ErrTooMany
	ErrUnreached = charge.ErrUnreached
)
