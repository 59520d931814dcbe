package dashboard

import (
	"context"
	"fmt"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxImpacts is for how many policies of a plan the traffic is looked at.
const maxImpacts = 10

// A policyImpact says whom a changed policy would deny.
type policyImpact struct {
	Policy   string
	Unknown  string    // says what was not estimated
	Estimate *estimate // of the limits on rates; nil if there are none
	// Quotas says for each metered monthly quota how many keys have used more than it allows.
	Quotas []string
}

// impactsOf holds the busiest keys of the policies that a plan changes against their new limits.
func impactsOf(ctx context.Context, q *request, text string, plan []*weirv1.PlanEntry) (impacts []policyImpact) {
	doc, err := document.Parse("", []byte(text))
	if err != nil {
		return nil // the plan has passed, so the text removes the domain
	}
	changed := map[string]bool{}
	for _, e := range plan {
		changed[e.GetPolicy()] = true
	}
	for i := range doc.Policies {
		p := &doc.Policies[i]
		if !changed[p.Name] || p.Mode != document.Enforce || len(p.Limits) == 0 {
			continue
		}
		if len(impacts) == maxImpacts {
			return append(impacts, policyImpact{Policy: "Further policies", Unknown: "The plan changes too many policies to estimate all of them."})
		}
		impacts = append(impacts, impactOf(ctx, q, p))
	}
	return impacts
}

func impactOf(ctx context.Context, q *request, p *document.Policy) policyImpact {
	result, old := policyImpact{Policy: p.Name}, specIn(q.cfg.Policies(), q.PathDomain(), p.Name)
	if old == nil || !sameKey(old, p) {
		result.Unknown = "Its keys are new, so their traffic has not been counted. Roll it out, or try it with mode: shadow."
		return result
	}
	var limits []document.Limit
	for _, l := range p.Limits {
		sameQuota := func(was document.Limit) bool {
			return was.Name == l.Name && was.Cost.Attribute == l.Cost.Attribute && was.Numbers.Calendar == bucket.Month
		}
		switch {
		case old.Meter != nil && l.Numbers.Calendar == bucket.Month && slices.ContainsFunc(old.Limits, sameQuota):
			result.Quotas = append(result.Quotas, quotaImpact(ctx, q, old, l))
		case !isRate(l):
			result.Unknown = "The effect of balances, and of limits with a cost or with permits, is not estimated."
		default:
			limits = append(limits, l)
		}
	}
	if len(limits) > 0 {
		result.Estimate = estimateOf(ctx, q, p.Name, old, limits)
	}
	return result
}

// quotaImpact says how many keys of a policy have used more in their present period than its edited quota allows.
func quotaImpact(ctx context.Context, q *request, old *document.Policy, l document.Limit) string {
	domain, policies, over := q.PathDomain(), q.cfg.Policies().Policies, uint64(0)
	at := slices.IndexFunc(policies, func(p *policy.CompiledPolicy) bool { return p.Domain == domain && p.Name == old.Name })
	for row := range ledgerRows(ctx, q, &weirv1.GetLedgerRequest{Domain: domain, Policy: old.CountName(), Period: "current"}) {
		isAbove := at >= 0 && row.GetLimitName() == l.Name && row.GetUsed() > l.Numbers.Count
		if isAbove && planOf(q, domain, row.GetClientId()).ownsRowsOf(policies[at]) {
			over++
		}
	}
	return fmt.Sprintf("Keys that have used more than %s of %s in their present period: %s. They would be denied until it ends, "+
		"unless a grant or an override raises their limit.", amount(l.Numbers.Count, l.Cost.Attribute), l.Name, count(over))
}
