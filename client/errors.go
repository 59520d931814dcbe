package client

import (
	"errors"
	"slices"

	"github.com/weir-io/weir/client/internal/transport"
)

// ErrNoNode is wrapped by the error of a call that no node answered by its deadline:
// none could be reached, those reached were starting or overloaded, or one kept
// silent. Whether the request was counted is not known; it is safe to ask again.
var ErrNoNode = transport.ErrNoNode

// ErrUnknownOutcome is wrapped by the error of a call that must not be made twice, as
// [Client.Refund], if the node broke off before it answered: the call may have had its
// effect. Hits that it took may then stay taken.
var ErrUnknownOutcome = transport.ErrUnknownOutcome

// A NodeError is the error of a call at one address.
type NodeError struct {
	Addr string // as it was given to [Dial]
	Err  error  // carries a gRPC status, unless the caller cancelled the call
}

// Error returns the address and what happened there.
func (e *NodeError) Error() string { return e.Addr + ": " + e.Err.Error() }

// Unwrap returns Err.
func (e *NodeError) Unwrap() error { return e.Err }

// NodeErrors returns what happened at each address that a failed call tried, in the order
// of the attempts. It is empty for an error that no node had a part in.
func NodeErrors(err error) []*NodeError {
	attempts := transport.Attempts(err)
	if attempts == nil {
		attempts = []error{err}
	}
	var all []*NodeError
	for _, attempt := range attempts {
		if one, ok := errors.AsType[*NodeError](attempt); ok {
			all = append(all, one)
		}
	}
	return all
}

// onlyOverloaded reports whether every node that a failed call tried has refused it for overload.
func onlyOverloaded(err error) bool {
	attempts := NodeErrors(err)
	return len(attempts) > 0 && !slices.ContainsFunc(attempts, func(e *NodeError) bool { return !transport.Overloaded(e.Err) })
}
