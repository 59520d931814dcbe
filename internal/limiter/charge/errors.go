package charge

import "errors"

var (
	// ErrStarting is set on items that arrive before the node has applied a table. It is
	// safe to retry.
	ErrStarting = errors.New("no table yet: the node is starting")
	// ErrResumed is set on items that may have waited while the process stood still. It is safe to retry.
	ErrResumed = errors.New("the node has just resumed after a pause")
	// ErrShed is set on items for which a queue had no room. It is safe to retry.
	ErrShed = errors.New("overloaded: the queue to the owner is full")
	// ErrTooMany is set on items with more charges for one other node than a single
	// message can carry. A retry fails alike.
	ErrTooMany = errors.New("too many charges of one request belong to one other node")
	// ErrUnreached is returned by a reset or a release if the owner of a key does not
	// answer. It is safe to retry.
	ErrUnreached = errors.New("the owner of the key does not answer")
)
