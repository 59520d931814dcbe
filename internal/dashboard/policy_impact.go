package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxImpacts is for how many policies of a plan the traffic is looked at.
const maxImpacts = 10

// An impact says whom a changed policy would deny.
type impact struct {
	Policy  string
	Unknown string // says what the estimate cannot tell
	Looked  int    // at so many keys
	Over    int    // of those
	Keys    []deniedKey
	// Quotas says for each metered monthly quota how many keys have used more than it allows.
	Quotas []string
}

// A deniedKey would have been denied more often within a window than it was.
type deniedKey struct {
	*weirv1.TopKey
	Window  string
	AtLeast uint64
}

// impactsOf holds the busiest keys of the policies that a plan changes against their new limits.
func impactsOf(ctx context.Context, q *request, text string, plan []*weirv1.PlanEntry) (impacts []impact) {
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
			return append(impacts, impact{Policy: "Further policies", Unknown: "The plan changes too many policies to estimate all of them."})
		}
		impacts = append(impacts, impactOf(ctx, q, p))
	}
	return impacts
}

func impactOf(ctx context.Context, q *request, p *document.Policy) impact {
	result, old := impact{Policy: p.Name}, specIn(q.cfg.Policies(), q.PathDomain(), p.Name)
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
		case l.Cost != (document.Cost{}) || l.Numbers.Algorithm == bucket.Concurrency:
			result.Unknown = "The effect of limits with a cost or with permits is not estimated."
		default:
			limits = append(limits, l)
		}
	}
	if len(limits) == 0 {
		return result
	}
	worst := map[string]deniedKey{}
	for _, w := range []watch.Window{watch.Minute, watch.Hour, watch.Day} {
		top, err := q.cfg.Watch.GetTopKeys(ctx, &weirv1.GetTopKeysRequest{Window: w.Name, Domain: q.PathDomain(), Policy: p.Name, Limit: estimatedKeys})
		q.optional(err)
		q.missing(top.GetMissing())
		most := mostAllowed(limits, w.Length)
		for _, k := range top.GetKeys() {
			id, denied := keyQuery(k.GetKey()), uint64(max(float64(k.GetChecks())-most, 0))
			known := worst[id]
			if denied > known.AtLeast && (denied > k.GetDenied() || old.Mode != document.Enforce) {
				known = deniedKey{k, w.Name, denied}
			}
			worst[id] = known
		}
	}
	if result.Looked = len(worst); result.Looked == 0 {
		result.Unknown = "No checks of this policy were counted in the last 24h."
	}
	result.Keys = slices.DeleteFunc(slices.Collect(maps.Values(worst)), func(k deniedKey) bool { return k.AtLeast == 0 })
	slices.SortFunc(result.Keys, func(a, b deniedKey) int { return cmp.Compare(b.AtLeast, a.AtLeast) })
	result.Over, result.Keys = len(result.Keys), result.Keys[:min(len(result.Keys), policyKeys)]
	return result
}

// quotaImpact says how many keys of a policy have used more in their present period than its edited quota allows.
func quotaImpact(ctx context.Context, q *request, old *document.Policy, l document.Limit) string {
	domain, policies, over := q.PathDomain(), q.cfg.Policies().Policies, uint64(0)
	at := slices.IndexFunc(policies, func(p *policy.CompiledPolicy) bool { return p.Domain == domain && p.Name == old.Name })
	for row := range ledgerRows(ctx, q, &weirv1.GetLedgerRequest{Domain: domain, Policy: old.CountName(), Period: "current"}) {
		isAbove := at >= 0 && row.GetLimitName() == l.Name && row.GetUsed() > l.Numbers.Count
		if isAbove && !planOf(q, domain, row.GetClientId()).excludes(policies[at]) {
			over++
		}
	}
	return fmt.Sprintf("Keys that have used more than %s of %s in their present period: %s. They would be denied until it ends, "+
		"unless a grant or an override raises their limit.", amount(l.Numbers.Count, l.Cost.Attribute), l.Name, count(over))
}

// mostAllowed returns about how many checks of a fresh key some limits allow within a time.
func mostAllowed(limits []document.Limit, within time.Duration) float64 {
	most := math.Inf(1)
	for _, l := range limits {
		period := l.Numbers.Period
		if rate, err := document.ReadRate(l.Rate); err == nil {
			period = cmp.Or(rate.Period, calendarPeriods[rate.Calendar])
		}
		most = min(most, float64(cmp.Or(l.Numbers.Burst, l.Numbers.Count))+math.Floor(float64(l.Numbers.Count)*within.Seconds()/period.Seconds()))
	}
	return most
}
