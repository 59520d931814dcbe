package policystore

import (
	"context"

	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/policystore/state"
)

// ErrFollowed is returned for a change by hand of a domain that follows files.
var ErrFollowed = state.ErrFollowed

// ByFiles reports whether an actor stands for followed files.
func ByFiles(actor string) bool { return state.ByFiles(actor) }

// ApplyFiles is Apply for the documents of the followed files at a path, which become the actor.
func (s *Store) ApplyFiles(ctx context.Context, path string, change Change) (Result, error) {
	change.Actor = state.FilesActor + chain.Cut(path, maxName/2)
	return s.apply(ctx, change)
}

// checkByHand refuses, at the node that was asked, a change that claims to be of followed files.
func (s *Store) checkByHand(c *Change) Result {
	if len(c.Documents) > 0 && ByFiles(c.Actor) {
		return s.applied.Load().Refuse(ErrInvalid,
			"an actor that begins with %q stands for followed files: give another", state.FilesActor)
	}
	return Result{}
}

// checkFollowed refuses a change by hand of a domain that follows files. The documents must name their domains.
// A change that needs force passes with it, because files cannot force one.
func (s *Store) checkFollowed(ctx context.Context, c *Change) Result {
	if s.cfg.Followed == nil || len(c.Documents) == 0 || c.Seed || c.Force || ByFiles(c.Actor) {
		return Result{}
	}
	domains := make([]string, len(c.Documents))
	for i, d := range c.Documents {
		domains[i] = d.Domain
	}
	if err := s.cfg.Followed(ctx, domains); err != nil {
		return s.applied.Load().Refuse(ErrFollowed, "%v", err)
	}
	return Result{}
}
