package policystore

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/security/auth"
)

// Principals returns the newest principals that this node has, never nil. They are not to be trusted until known
// is true: a node without a last-good bundle passes through keys that were revoked while it reads the log.
func (s *Store) Principals() (t *auth.Table, known bool) {
	known = s.informed.Load() // first, so that the table is not older than it
	return s.principals.Load(), known
}

// usePrincipals puts principals in force if they are newer. They wait for no compilation.
func (s *Store) usePrincipals(t *auth.Table) {
	if t.Version > s.principals.Load().Version {
		s.principals.Store(t)
		broadcast.Notify(s.unsaved)
	}
}

// ChangePrincipals makes a change through the leader, and returns the principals once this node has applied it.
// A refusal wraps [ErrInvalid], [ErrUnknown], [ErrAudit], [auth.ErrNotFound] or [auth.ErrConflict]: nothing was
// changed. After [ErrLags] the change is made, and after any other error it may be.
func (s *Store) ChangePrincipals(ctx context.Context, o Origin, c *auth.Change) (*auth.Table, error) {
	res, err := s.applyUnversioned(ctx, &Change{Origin: o, Principals: c})
	if err != nil {
		return nil, err
	}
	soon, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	if err := s.await(soon, func() bool { return s.principals.Load().Version >= res.PrincipalsVersion }); err != nil {
		return nil, fmt.Errorf("the change is committed, but %w", ErrLags)
	}
	s.awaitRecord(ctx, res)
	return s.principals.Load(), nil
}

// applyUnversioned hands the leader a change that takes no policy version. A refusal is also returned as the error.
func (s *Store) applyUnversioned(ctx context.Context, change *Change) (Result, error) {
	if _, err := rand.Read(change.ID[:]); err != nil {
		return Result{}, fmt.Errorf("make an id for the change: %w", err)
	}
	takeCaller(ctx, &change.Origin)
	if err := s.checkAudit(change).Err(); err != nil {
		return Result{}, err
	}
	res, err := s.applyAnywhere(ctx, change)
	if err == nil {
		err = res.Err()
	}
	return res, err
}
