// Package authapi is the service weir.v1.Auth, which manages principals and their API keys.
//
// A [Service] is safe for concurrent use and starts no goroutine. It translates: package auth has the rules,
// and the replicated log applies them. It does not check who calls.
package authapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// writeTimeout bounds a change, which may have to wait for one of policies. Without a leader it fails within 2 s.
	writeTimeout = time.Minute
	pageSize     = 500 // principals of one answer
)

// A Service answers the calls of weir.v1.Auth.
type Service struct {
	weirv1.UnimplementedAuthServer
	store *policystore.Store
	clock clock.Clock
}

// New returns the service of a node's log.
func New(store *policystore.Store, c clock.Clock) *Service { return &Service{store: store, clock: c} }

// Bootstrap makes the first admin.
func (s *Service) Bootstrap(ctx context.Context, in *weirv1.BootstrapRequest) (*weirv1.NewKeyResponse, error) {
	c := &auth.Change{Action: auth.Bootstrap, Name: cmp.Or(in.GetName(), "admin")}
	return s.addKey(ctx, policystore.Origin{Actor: "bootstrap", Reason: "the first admin"}, c, in.GetOwnKey())
}

// CreateKey gives a principal a key, and makes the principal if it is new.
func (s *Service) CreateKey(ctx context.Context, in *weirv1.CreateKeyRequest) (*weirv1.NewKeyResponse, error) {
	c, err := changeOf(auth.CreateKey, in)
	if err != nil {
		return nil, err
	}
	return s.addKey(ctx, originOf(in), c, in.GetOwnKey())
}

// RotateKey gives a principal a key in place of another.
func (s *Service) RotateKey(ctx context.Context, in *weirv1.RotateKeyRequest) (*weirv1.NewKeyResponse, error) {
	c := &auth.Change{Action: auth.RotateKey, Name: in.GetName(), Overlap: in.GetOverlap().AsDuration()}
	return s.addKey(ctx, originOf(in), c, in.GetOwnKey())
}

// RevokeKey ends a key.
func (s *Service) RevokeKey(ctx context.Context, in *weirv1.RevokeKeyRequest) (*weirv1.RevokeKeyResponse, error) {
	if _, err := s.change(ctx, originOf(in), &auth.Change{Action: auth.RevokeKey, KeyID: in.GetId()}); err != nil {
		return nil, statusOf(ctx, err)
	}
	return &weirv1.RevokeKeyResponse{}, nil
}

// PutPrincipal makes a principal or sets its rights.
func (s *Service) PutPrincipal(ctx context.Context, in *weirv1.PutPrincipalRequest) (*weirv1.Principal, error) {
	c, err := changeOf(auth.PutPrincipal, in)
	if err != nil {
		return nil, err
	}
	after, err := s.change(ctx, originOf(in), c)
	if err != nil {
		return nil, statusOf(ctx, err)
	}
	p := after.Principal(c.Name)
	if p == nil {
		return nil, status.Errorf(codes.Aborted, "principal %s was put, and then deleted by another change", c.Name)
	}
	return principalProto(p, s.clock.Now()), nil
}

// DeletePrincipal removes a principal.
func (s *Service) DeletePrincipal(ctx context.Context, in *weirv1.DeletePrincipalRequest) (*weirv1.DeletePrincipalResponse, error) {
	if _, err := s.change(ctx, originOf(in), &auth.Change{Action: auth.DeletePrincipal, Name: in.GetName()}); err != nil {
		return nil, statusOf(ctx, err)
	}
	return &weirv1.DeletePrincipalResponse{}, nil
}

// ListPrincipals returns the principals as this node has them.
func (s *Service) ListPrincipals(_ context.Context, in *weirv1.ListPrincipalsRequest) (*weirv1.ListPrincipalsResponse, error) {
	t, known := s.store.Principals()
	if !known {
		return nil, status.Error(codes.Unavailable, "this node has not read the cluster's principals yet")
	}
	first, _ := t.Search(in.GetCursor())
	out, now := &weirv1.ListPrincipalsResponse{}, s.clock.Now()
	for i, p := range t.Principals[first:] {
		if i == pageSize {
			out.NextCursor = p.Name
			break
		}
		out.Principals = append(out.Principals, principalProto(p, now))
	}
	return out, nil
}

// addKey makes a change that adds the caller's own key, or else a new one.
func (s *Service) addKey(ctx context.Context, o policystore.Origin, c *auth.Change, own *weirv1.OwnKey) (*weirv1.NewKeyResponse, error) {
	out := &weirv1.NewKeyResponse{}
	switch {
	case own == nil:
		text, key, err := auth.NewKey(rand.Reader)
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		out.Key, c.KeyID, c.KeyHash = text, key.ID, key.Hash
	case len(own.GetSha256()) != len(c.KeyHash):
		return nil, status.Errorf(codes.InvalidArgument, "own_key.sha256 has %d bytes, not %d", len(own.GetSha256()), len(c.KeyHash))
	default:
		c.KeyID, c.KeyHash = own.GetId(), auth.Hash(own.GetSha256())
	}
	out.Id = c.KeyID
	after, err := s.change(ctx, o, c)
	if errors.Is(err, policystore.ErrLags) {
		return out, nil // the key works at other nodes, and an error would lose it
	}
	if err != nil {
		return nil, statusOf(ctx, err)
	}
	if p := after.Principal(c.Name); p != nil {
		out.Principal = principalProto(p, s.clock.Now())
	}
	return out, nil
}

// change makes a change in the name of the caller, if that is known.
func (s *Service) change(ctx context.Context, o policystore.Origin, c *auth.Change) (*auth.Table, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return s.store.ChangePrincipals(ctx, o, c)
}
