package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/keyusage"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ownPeriod returns the billing period of a client that has a month of its own or a tier that ends, or "".
func (a *Admin) ownPeriod(c *records.Client) string {
	now := a.cfg.Clock.Now()
	period, ok := a.cfg.Snapshot().Period(c.Domain, c.Compiled(now), now)
	if !ok || (c.Month == terms.Month{} && c.TierUntil == nil) {
		return ""
	}
	return terms.Format(period.First) + ".." + terms.Format(period.Last)
}

// tellOfFormer describes a change of a client that has no record afterwards, and says so if it keeps credit.
func (a *Admin) tellOfFormer(was, c *records.Client, out *weirv1.ChangeRecordsResponse) {
	now := a.cfg.Clock.Now()
	if was.Expired(now) || a.cfg.Policies.Records().GetClient(c.Domain, c.ID) != nil {
		out.Changes = patch.Changes(was, c)
	}
	for _, g := range c.Grants {
		if !g.Ended(time.Unix(0, now), clock.Lead(a.cfg.Clock)) {
			out.Warnings = append(out.Warnings, "the client has no record, but keeps its grants and can spend what is left of them")
			return
		}
	}
}

// keptBalances ends the sentence that a client has no record, with the prepaid balances that it keeps. It returns "" if
// there are none. asked is the name by which the caller knows the client.
func (a *Admin) keptBalances(ctx context.Context, former *records.Client, asked string) string {
	granted := map[string]int64{}
	for _, g := range former.Grants {
		if g.Until.IsZero() {
			granted[g.Limit] += g.Amount
		}
	}
	if len(granted) == 0 {
		return ""
	}
	id := former.ID
	if records.IsHash(id) || id == credential.Digest(asked) {
		id = asked
	}
	var balances []string
	for _, limit := range slices.Sorted(maps.Keys(granted)) {
		text := fmt.Sprintf("%d of %s", granted[limit], limit)
		switch left, spent, known := a.balanceOf(ctx, former.Domain, id, limit); {
		case known && left == 0 && spent > granted[limit]:
			text += fmt.Sprintf(", and owes %d as of the last checkpoint", spent-granted[limit])
		case known:
			text += fmt.Sprintf(", of which %d are left", left)
		}
		balances = append(balances, text)
	}
	return ": its record was removed or has expired, and it keeps grants of " + strings.Join(balances, "; ")
}

// balanceOf returns what a client has left of the limit of a grant, whether or not its requests meet that limit now. That
// is never below 0, so it also returns what the client had spent at the last checkpoint.
func (a *Admin) balanceOf(ctx context.Context, domain, id, limit string) (left, spent int64, known bool) {
	var name string
	found := a.anyPolicyOf(domain, limit, func(p *policy.CompiledPolicy) bool {
		name = p.Name
		return true
	})
	if !found || a.cfg.Limiter == nil || records.IsHash(id) { // the keys of a hash are not known
		return 0, 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, touchTime)
	defer cancel()
	key := []policy.Attribute{{Key: a.cfg.Snapshot().ClientAttribute(domain), Value: id}}
	inspected, _ := a.cfg.Limiter.Inspect(ctx, limiter.Request{Domain: domain, Attributes: key}, name) // an error has no limits
	for _, s := range inspected.Limits {
		_, exact := keyusage.Of(s.Status.Limit, s.Remaining, s.Debt, s.Degraded != 0)
		if exact && metermonth.Name(s.Policy.Spec().ID, s.Limit.Name) == limit {
			name := spending.Bucket(s.Hash.Xor(s.Limit.Rule.Hash))
			here, elsewhere := a.cfg.Policies.State().Spending.Spent(s.Hash.Partition(), name)
			return s.Remaining, here + elsewhere, true
		}
	}
	return 0, 0, false
}

// ignoredSignUps warns of the fields that changes have not set, because their start is not a new one. before and after
// have the records around those changes.
func ignoredSignUps(before, after *records.Table, changes []*weirv1.RecordChange, now time.Time) (warnings []string) {
	ignored, fields := 0, map[string]bool{}
	for _, change := range changes {
		if change.GetClientFields() == nil {
			continue
		}
		p, at, err := patch.Parse(change.GetClientFields())
		was, c := before.KnownClient(at.Domain, at.Name), after.KnownClient(at.Domain, at.Name)
		if err != nil || was == nil || was.Start == nil || c == nil || c.Start == nil {
			continue
		}
		var names []string
		switch {
		case p.RepeatsStart(was):
			names = p.Ignored(was, now)
		case p.StartsNow() && c.Start.Equal(*was.Start):
			names = []string{"start"}
		}
		ignored += min(len(names), 1)
		for _, name := range names {
			fields[name] = true
		}
	}
	if ignored == 0 {
		return nil
	}
	whose := "this start is"
	if len(changes) > 1 {
		whose = fmt.Sprintf("the start in %d of the changes is", ignored)
	}
	return []string{fmt.Sprintf("%s known already, so these fields were ignored: %s; leave start out to set a field, or give a later time",
		whose, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))}
}

// refuseGrantByName refuses a grant that would create a record under the name of another client. Commands and pages show
// that name, but no request has it as its id.
func (a *Admin) refuseGrantByName(known *records.Table, changes []*weirv1.RecordChange) *limiter.Error {
	p, at, err := patch.Parse(changes[0].GetClientFields())
	onlyGrants := err == nil && len(changes) == 1 && p.OnlyGrants()
	clients := a.customers(known, at.Domain)
	if !onlyGrants || clients.Known(at.Name) != nil {
		return nil
	}
	for c := range known.Clients(at.Domain) {
		if directory.Name(c.Labels, "") == at.Name {
			return &limiter.Error{Code: limiter.InvalidArgument, Field: "id", Message: fmt.Sprintf(
				"no client has that id, but client %q has it as its name: give that id, or create the record first", clients.ShowID(c.ID))}
		}
	}
	return nil
}

// tellAvailable adds to the answer of a grant or a withdrawal what its client can now use, and warns if a new grant has
// not raised that by its amount.
func (a *Admin) tellAvailable(ctx context.Context, before *records.Table, change *weirv1.RecordChange, out *weirv1.ChangeRecordsResponse) {
	p, at, err := patch.Parse(change.GetClientFields())
	named, _ := p.Value("grants").(map[string]any)
	c := a.cfg.Policies.Records().KnownClient(at.Domain, at.Name)
	if err != nil || len(named) == 0 || c == nil || a.cfg.Limiter == nil {
		return
	}
	var had map[string]terms.Grant
	if was := before.KnownClient(at.Domain, at.Name); was != nil {
		had = was.Grants
	}
	left, known := a.remaining(ctx, underID(c, at.Name))
	warn := func(format string, args ...any) {
		if len(out.Warnings) < maxWarnings {
			out.Warnings = append(out.Warnings, fmt.Sprintf(format, args...))
		}
	}
	out.Available = map[string]int64{}
	for _, id := range slices.Sorted(maps.Keys(named)) {
		g, exists := c.Grants[id]
		_, repeated := had[id]
		available, met := left[g.Limit]
		if exists && met {
			out.Available[g.Limit] = available
		}
		switch {
		case !exists && named[id] == nil && !repeated:
			warn("the client has no grant %.64q, so nothing was withdrawn: withdraw the amount under an id of its own", id)
		case exists && !repeated && g.OfPeriod && g.Amount < 0 && a.sumOf(c, g.Limit) < 0:
			warn("withdrawal %.64q is more than this period's grants, so it lowers the plan's own allowance until the period ends", id)
		case exists && repeated && named[id] != nil && c.Grants[terms.Withdrawn+id].Amount != 0:
			warn("grant %.64q was taken back, so its id gives no credit again: give another id", id)
		case !exists || repeated || g.Amount < 0:
		case met && available < g.Amount:
			warn("the client had used more than it had, so only %d of grant %.64q can be used", available, id)
		case !met && a.hasSeveralKeys(c.Domain, g.Limit):
			warn("the key of %s has further attributes, so each of the client's keys gets the whole amount", g.Limit)
		case !met && known && c.Access != "block" && !a.needsAttributes(c.Domain, g.Limit):
			warn("the client's requests do not meet %s now, so it cannot use grant %.64q: check its tier", g.Limit, id)
		}
	}
}

// endedGrants names the grants that a client has lost because its new record has begun a period. before has the records
// from before that change.
func (a *Admin) endedGrants(before *records.Table, c *records.Client) []string {
	was := before.KnownClient(c.Domain, c.ID)
	if was == nil {
		return nil
	}
	changed := c.Updated // by the leader's clock, like the ends of grants
	had := a.cfg.Snapshot().MovedGrants(c.Domain, was.Compiled(changed.UnixNano()), was.Grants)
	var ended []string
	for _, id := range slices.Sorted(maps.Keys(had)) {
		old := had[id]
		g, kept := c.Grants[id] // an old grant is dropped as soon as it ends
		if !old.Ended(changed, 0) && old.OfPeriod && (!kept || g.Ended(changed, 0)) {
			ended = append(ended, fmt.Sprintf("%s (%d of %s)", id, old.Amount, old.Limit))
		}
	}
	if len(ended) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("client %.64q has a new period, and these grants have ended with the previous one: %s",
		a.customers(before, c.Domain).ShowID(c.ID), strings.Join(ended, ", "))}
}

// sumOf returns what a client's grants and withdrawals of a limit add up to now.
func (a *Admin) sumOf(c *records.Client, limit string) (sum int64) {
	for _, g := range c.Grants {
		if g.Limit == limit && !g.Ended(time.Unix(0, a.cfg.Clock.Now()), clock.Lead(a.cfg.Clock)) {
			sum += g.Amount
		}
	}
	return sum
}

// remaining returns what is left of the limits that a request with only the client's id meets, by POLICY/LIMIT.
func (a *Admin) remaining(ctx context.Context, c *records.Client) (left map[string]int64, known bool) {
	ctx, cancel := context.WithTimeout(ctx, touchTime)
	defer cancel()
	id := policy.Attribute{Key: a.cfg.Snapshot().ClientAttribute(c.Domain), Value: c.ID}
	found, err := a.cfg.Limiter.Inspect(ctx, limiter.Request{Domain: c.Domain, Attributes: []policy.Attribute{id}}, "")
	if err != nil || records.IsHash(c.ID) { // the keys of such a client are not known
		return nil, false
	}
	left, known = map[string]int64{}, true
	for _, s := range found.Limits {
		if _, exact := keyusage.Of(s.Status.Limit, s.Remaining, s.Debt, s.Degraded != 0); !exact {
			known = false
			continue
		}
		left[metermonth.Name(s.Policy.Spec().ID, s.Limit.Name)] = s.Remaining
	}
	return left, known
}

// anyPolicyOf reports whether a policy that has the limit of a grant passes a test.
func (a *Admin) anyPolicyOf(domain, limit string, test func(*policy.CompiledPolicy) bool) bool {
	return slices.ContainsFunc(a.cfg.Snapshot().Policies, func(p *policy.CompiledPolicy) bool {
		named := func(l policy.CompiledLimit) bool { return metermonth.Name(p.Spec().ID, l.Name) == limit }
		return p.Domain == domain && slices.ContainsFunc(p.Limits, named) && test(p)
	})
}

func (a *Admin) hasSeveralKeys(domain, limit string) bool {
	return a.anyPolicyOf(domain, limit, func(p *policy.CompiledPolicy) bool { return len(p.Spec().Key) > 1 })
}

// needsAttributes reports whether more than the client's record may decide if a request meets a limit.
func (a *Admin) needsAttributes(domain, limit string) bool {
	return a.anyPolicyOf(domain, limit, func(p *policy.CompiledPolicy) bool {
		ofRequest := func(m document.Condition) bool { return !reserved.OfClient(m.Attribute) }
		return p.Spec().When != nil || p.Spec().Routes != nil || slices.ContainsFunc(p.Spec().Match, ofRequest)
	})
}
