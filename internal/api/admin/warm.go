package admin

import (
	"context"
	"fmt"
	"net/http"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxWarm is the most bytes of the body of POST /v1/warm.
const maxWarm = 32 << 10

// Warm ends the cold state of a domain or of all.
func (a *Admin) Warm(ctx context.Context, in *weirv1.WarmRequest) (*weirv1.WarmResponse, error) {
	out, bad := a.warm(ctx, in)
	if bad != nil {
		return nil, problem.Status(bad)
	}
	return out, nil
}

func (a *Admin) warm(ctx context.Context, in *weirv1.WarmRequest) (*weirv1.WarmResponse, *limiter.Error) {
	domain := in.GetDomain()
	var refused *limiter.Error
	if in.GetAll() {
		refused = confineAll(ctx, document.Global)
	} else {
		domain, refused = confine(ctx, domain)
	}
	switch {
	case refused != nil:
		return nil, refused
	case in.GetAll() == (domain != ""):
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "domain", Message: "give either a domain or all"}
	case !in.GetAll() && domain != document.Global && !bounds.IsName(domain):
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "domain",
			Message: fmt.Sprintf("%.64q is not a name: use %s", domain, bounds.NameRule)}
	}
	if bad := a.awaitStart(ctx); bad != nil {
		return nil, bad
	}
	change := policystore.Change{Warm: &weirv1.Warm{Domain: domain}}
	change.Actor, change.Reason = in.GetActor(), in.GetChangeReason()
	bound, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := a.cfg.Policies.Apply(bound, change)
	if err != nil {
		return nil, changeError(ctx, err)
	}
	out := &weirv1.WarmResponse{PolicyVersion: uint64(result.PolicyVersion)}
	if d := a.cfg.Policies.State().Domain(domain); !in.GetAll() && (d == nil || d.Newest().Text.Empty()) {
		out.Warnings = []string{fmt.Sprintf("domain %s has no policies, so this changes only its inline limits", domain)}
	}
	out.Warnings = append(out.Warnings, a.statelessWarnings()...)
	return out, nil
}

// warmHTTP answers POST /v1/warm.
func (a *Admin) warmHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Domain       string `json:"domain"`
		All          bool   `json:"all"`
		Actor        string `json:"actor"`
		ChangeReason string `json:"change_reason"`
	}
	if bad := readWhole(w, r, maxWarm, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	patient(w)
	out, bad := a.warm(r.Context(), &weirv1.WarmRequest{Domain: in.Domain, All: in.All, Actor: in.Actor, ChangeReason: in.ChangeReason})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", map[string]any{
		"policy_version": out.GetPolicyVersion(), "warnings": append([]string{}, out.GetWarnings()...),
	})
}
