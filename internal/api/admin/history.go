package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	defaultPage = 100
	maxPage     = 1000
)

// GetHistory lists the changes that were made.
func (a *Admin) GetHistory(ctx context.Context, in *weirv1.GetHistoryRequest) (*weirv1.GetHistoryResponse, error) {
	out, err := a.history(ctx, in)
	if err != nil {
		return nil, problem.Status(err)
	}
	return out, nil
}

func (a *Admin) history(ctx context.Context, in *weirv1.GetHistoryRequest) (*weirv1.GetHistoryResponse, *limiter.Error) {
	if _, refused := listed(ctx, in.GetDomain()); refused != nil {
		return nil, refused
	}
	limit, bad := pageSize(uint64(in.GetLimit()))
	if bad != nil {
		return nil, bad
	}
	st := a.cfg.Policies.State()
	out, sees := &weirv1.GetHistoryResponse{}, visible(ctx)
	for _, r := range slices.Backward(st.History) {
		if in.GetBefore() != 0 && r.Version >= bucket.PolicyVersion(in.GetBefore()) {
			continue
		}
		own := ownPart(r, sees)
		ofRecords := r.Kind == weirv1.ChangeKind_CHANGE_KIND_CLIENTS || r.Kind == weirv1.ChangeKind_CHANGE_KIND_LISTS
		if own == nil || !about(own, in.GetDomain(), in.GetPolicy()) || (ofRecords && in.GetWithoutRecords()) {
			continue
		}
		if len(out.Changes) == limit {
			out.Next = out.Changes[limit-1].Version
			break
		}
		out.Changes = append(out.Changes, own.Proto(st.TextKept(own)))
	}
	return out, nil
}

// about reports whether a change is one of a domain and of a policy; each may be empty.
func about(r *state.Revision, domain, policy string) bool {
	if domain != "" && !slices.Contains(r.Domains, domain) {
		return false
	}
	return policy == "" || slices.ContainsFunc(r.Plan, func(line string) bool {
		name, _, _ := strings.Cut(line, ": ") // "~ shop/gold: what changed"
		_, name, _ = strings.Cut(name, "/")
		return name == policy
	})
}

// DiffPolicies says what changed in a domain between two versions.
func (a *Admin) DiffPolicies(ctx context.Context, in *weirv1.DiffPoliciesRequest) (*weirv1.DiffPoliciesResponse, error) {
	out, err := a.diff(ctx, in)
	if err != nil {
		return nil, problem.Status(err)
	}
	return out, nil
}

func (a *Admin) diff(ctx context.Context, in *weirv1.DiffPoliciesRequest) (*weirv1.DiffPoliciesResponse, *limiter.Error) {
	domain, refused := confine(ctx, in.GetDomain())
	if refused != nil {
		return nil, refused
	}
	st := a.cfg.Policies.State()
	plan, err := history.Diff(st, domain, bucket.PolicyVersion(in.GetFrom()), bucket.PolicyVersion(in.GetTo()))
	if err != nil {
		return nil, versionError(err)
	}
	all := &weirv1.ApplyPoliciesResponse{}
	addPlan(all, plan)
	out := &weirv1.DiffPoliciesResponse{Plan: all.Plan, To: in.GetTo()}
	if out.To == 0 {
		out.To = uint64(st.Version)
	}
	return out, nil
}

// Rollback makes an earlier document of a domain its newest one.
func (a *Admin) Rollback(ctx context.Context, in *weirv1.RollbackRequest) (*weirv1.ApplyPoliciesResponse, error) {
	change, bad := a.rollbackOf(ctx, in)
	if bad != nil {
		return nil, problem.Status(bad)
	}
	out, bad := a.change(ctx, *change, in.GetDryRun())
	if bad != nil {
		return nil, a.refusal(bad, change)
	}
	return out, nil
}

// previousVersion returns the version that gave a domain the document before its current one.
func previousVersion(st *state.State, domain string) (bucket.PolicyVersion, *limiter.Error) {
	d := st.Domain(domain)
	if d == nil {
		return 0, noPolicies(domain)
	}
	if len(d.Texts) < 2 {
		message := fmt.Sprintf("domain %q has no earlier document that is kept: `weir policy history %s` lists its changes", domain, domain)
		return 0, &limiter.Error{Code: limiter.NotFound, Field: "to", Message: message}
	}
	return d.Texts[len(d.Texts)-2].Version, nil
}

// rollbackOf returns the change that a rollback makes.
func (a *Admin) rollbackOf(ctx context.Context, in *weirv1.RollbackRequest) (*policystore.Change, *limiter.Error) {
	domain, bad := confine(ctx, in.GetDomain())
	if bad != nil {
		return nil, bad
	}
	if in.GetChangeReason() == "" && !in.GetDryRun() {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "change_reason", Message: "is missing: say why the domain goes back, for the history"}
	}
	st, to := a.cfg.Policies.State(), bucket.PolicyVersion(in.GetTo())
	if to == 0 {
		if to, bad = previousVersion(st, domain); bad != nil {
			return nil, bad
		}
	}
	change, err := history.Rollback(st, domain, to)
	if err != nil {
		return nil, versionError(err)
	}
	if change.Usage, bad = usageOf(in.GetUsage()); bad != nil {
		return nil, bad
	}
	change.IfVersion, change.Actor, change.Reason = (*bucket.PolicyVersion)(in.IfVersion), in.GetActor(), in.GetChangeReason()
	change.Force = in.GetForce()
	return &change, nil
}

// versionError classes why a version cannot be shown.
func versionError(err error) *limiter.Error {
	if errors.Is(err, history.ErrNoVersion) || errors.Is(err, state.ErrNotKept) {
		return &limiter.Error{Code: limiter.NotFound, Message: err.Error() + ": `weir policy history` lists the versions there are"}
	}
	return &limiter.Error{Code: limiter.Internal, Message: err.Error()}
}
