package admin

import (
	"context"
	"net/http"

	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ListFactors shows the factors by which this node scales adaptive limits.
func (a *Admin) ListFactors(ctx context.Context, _ *weirv1.ListFactorsRequest) (*weirv1.ListFactorsResponse, error) {
	return a.listFactors(ctx), nil
}

// factorsHTTP answers GET /v1/factors.
func (a *Admin) factorsHTTP(w http.ResponseWriter, r *http.Request) {
	query, bad := listingOf(r, nil, nil)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	out := body.OfFactors(a.listFactors(r.Context()))
	out.Factors, out.NextCursor = pageOf(query, out.Factors, func(f body.Factor) string { return f.Domain + " " + f.Signal })
	problem.WriteJSON(w, http.StatusOK, "application/json", out)
}

func (a *Admin) listFactors(ctx context.Context) *weirv1.ListFactorsResponse {
	all, round := a.factors()
	out := &weirv1.ListFactorsResponse{Round: round}
	sees := visible(ctx)
	for _, s := range kept(all, func(s adapt.Status) bool { return sees(s.Domain) }) {
		out.Factors = append(out.Factors, &weirv1.Factor{
			Domain: s.Domain, Signal: s.Settings.Signal, Control: s.Settings.Control.String(), Factor: s.State.Factor,
			State: string(s.State.Condition(s.Settings)), Latency: s.State.Latency, Errors: s.State.Errors, Cpu: s.State.CPU,
		})
	}
	return out
}

// addFactors gives the adaptive charges of an explanation their present factors.
func (a *Admin) addFactors(charges []policy.ChargeFacts) {
	all, _ := a.factors()
	for _, s := range all {
		for i := range charges {
			if charges[i].SignalID == s.ID {
				charges[i].Factor = s.State.Factor
			}
		}
	}
}

func (a *Admin) factors() (all []adapt.Status, round uint64) {
	if a.cfg.Regulator == nil {
		return nil, 0
	}
	return a.cfg.Regulator.Factors()
}
