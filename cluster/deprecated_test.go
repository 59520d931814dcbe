package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/weir-io/weir/charge"
)

// The methods of a node take the types under their names of release 0215ba2.
var _ interface {
	Decide(context.Context, *Batch)
	Release(context.Context, []Permit) (int, error)
} = (*Node)(nil)

func TestDeprecatedErrors(t *testing.T) {
	b := Batch{Items: []Item{{Err: charge.ErrStarting}, {Err: charge.ErrShed}, {Err: charge.ErrTooMany}, {Err: charge.ErrUnreached}}}
	for i, want := range []error{ErrStarting, ErrShed, ErrTooMany, ErrUnreached} {
		if got := b.Items[i].Err; !errors.Is(got, want) {
			t.Errorf("item %d has the error %q, want %q", i, got, want)
		}
	}
}
