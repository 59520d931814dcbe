package authapi

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An authored request says whose change it is.
type authored interface {
	GetActor() string
	GetChangeReason() string
}

func originOf(in authored) policystore.Origin {
	return policystore.Origin{Actor: in.GetActor(), Reason: in.GetChangeReason()}
}

// A grant is a request that describes a principal.
type grant interface {
	GetName() string
	GetRoles() []string
	GetDomains() []string
	GetExpiresIn() *durationpb.Duration
}

func changeOf(action auth.Action, in grant) (*auth.Change, error) {
	roles, err := auth.ParseRoles(in.GetRoles()...)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	lifetime := in.GetExpiresIn().AsDuration()
	if in.GetExpiresIn() != nil && lifetime <= 0 {
		return nil, status.Error(codes.InvalidArgument, "expires_in is not positive: leave it out for no end")
	}
	return &auth.Change{Action: action, Name: in.GetName(), Roles: roles, Scope: in.GetDomains(), Lifetime: lifetime}, nil
}

func principalProto(p *auth.Principal, now int64) *weirv1.Principal {
	out := &weirv1.Principal{Name: p.Name, Roles: p.Roles.Names(), Domains: p.Scope, Expires: timestamp(p.Expires), Expired: p.Expired(now)}
	for _, k := range p.Keys {
		end := p.End(&k)
		out.Keys = append(out.Keys, &weirv1.PrincipalKey{Id: k.ID, Created: timestamp(k.Created), Expires: timestamp(end), Expired: end != 0 && now >= end})
	}
	return out
}

// timestamp returns nil for 0.
func timestamp(nanos int64) *timestamppb.Timestamp {
	if nanos == 0 {
		return nil
	}
	return timestamppb.New(time.Unix(0, nanos))
}

// statusOf classes what the log says of a change that it did not confirm. ctx is the caller's.
func statusOf(ctx context.Context, err error) error {
	code := codes.Unavailable
	switch {
	case errors.Is(err, auth.ErrInvalid), errors.Is(err, policystore.ErrInvalid):
		code = codes.InvalidArgument
	case errors.Is(err, auth.ErrNotFound):
		code = codes.NotFound
	case errors.Is(err, auth.ErrConflict), errors.Is(err, policystore.ErrUnknown):
		code = codes.FailedPrecondition
	case ctx.Err() != nil:
		return status.Errorf(codes.DeadlineExceeded, "the deadline passed before the change was confirmed; it may still take effect: %v", err)
	}
	return status.Error(code, err.Error())
}
