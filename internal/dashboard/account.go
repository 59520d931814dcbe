package dashboard

import (
	"cmp"
	"crypto/rand"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/records"
)

// maxPlanLimits is how many limits the forms of a customer's page offer.
const maxPlanLimits = 100

// A plan tells which policies of a domain one client can meet.
type plan struct {
	// record is the client's, or has only its id. That may be a secret.
	record *records.Client
	// history has the terms that the client's records have had. Only planOf sets it.
	history terms.History
	values  policy.Reader
	choice  policy.Choice
	tracked bool // the domain has records
}

func planOf(q *request, domain, id string) *plan {
	clients, snapshot, facts := q.clients(domain), q.cfg.Policies(), q.cfg.Limiter.Facts()
	p := &plan{record: &records.Client{Domain: domain, ID: id}, tracked: id != "" && clients.Table.HasClients(domain)}
	if record := clients.Find(id); record != nil {
		p.record, p.history = record.InForce(facts.Date()), record.History()
	} else if former := clients.Known(id); former != nil {
		p.record.ID, p.record.Grants, p.history = former.ID, former.Grants, former.History()
	}
	p.load(snapshot, facts, p.record)
	return p
}

// load makes p the plan of a record that is in force. It reuses the memory of the last one.
func (p *plan) load(snapshot *policy.Snapshot, facts policy.Facts, r *records.Client) {
	p.record = r
	request := []policy.Attribute{{Key: snapshot.ClientAttribute(r.Domain), Value: r.ID}}
	p.values.Load(snapshot, facts, r.Domain, request)
	facts.Records = withoutAccess{facts.Records, policy.NewClient(r.Tier, r.Labels, policy.NoAccess, 0, nil)}
	snapshot.Choose(facts, r.Domain, request, &p.choice)
}

// tiersOf returns the tiers that the policies of a domain name.
func tiersOf(q *request, domain string) (tiers []string) {
	for _, p := range q.cfg.Policies().Policies {
		for _, m := range p.Spec().Match {
			if p.Domain == domain && m.Attribute == reserved.Tier && m.Kind != pattern.Named {
				tiers = append(tiers, m.Values...)
			}
		}
	}
	slices.Sort(tiers)
	tiers = slices.Compact(tiers)
	return tiers[:min(len(tiers), maxSuggestions)]
}

// withoutAccess neither blocks nor exempts its one client, so that the client still has a plan.
type withoutAccess struct {
	policy.Records
	client *policy.Client
}

func (w withoutAccess) Client(string, string, int64) *policy.Client { return w.client }

func (withoutAccess) ListAccess(string, policy.Values, int64) *policy.ActingList { return nil }

// excludes reports whether the client's record keeps it from a policy, if its requests send no tier and no labels.
func (p *plan) excludes(c *policy.CompiledPolicy) bool {
	spec := c.Spec()
	byRecordAlone := spec.When == nil && spec.Schedules == nil && spec.Routes == nil &&
		len(spec.Key) == 1 && c.OfOneClient() && c.Mode == document.Enforce
	for _, m := range spec.Match {
		value, ofRecord := p.values.Value(m.Attribute), reserved.OfClient(m.Attribute) && m.Kind != pattern.Named
		if p.tracked && ofRecord && (value == "" || !m.Matches(value, new(pattern.Address))) {
			return true
		}
		byRecordAlone = byRecordAlone && ofRecord
	}
	return p.tracked && byRecordAlone && slices.ContainsFunc(p.choice.Winners, func(w policy.Winner) bool {
		return !w.Shadow && w.Policy.Domain == c.Domain && w.Policy.Name != c.Name && w.Policy.Spec().Group == spec.Group
	})
}

// hasLeft reports whether the client's record keeps it from a policy that it has met, as it does after an upgrade.
// It is false if the client has met the policy by a tier or a label that its requests send.
func (p *plan) hasLeft(c *policy.CompiledPolicy) bool {
	sent := false
	for _, m := range c.Spec().Match {
		if !p.tracked || !reserved.OfClient(m.Attribute) || m.Kind == pattern.Named {
			continue
		}
		switch value := p.values.Value(m.Attribute); {
		case value == "" && !p.hasHad(m.Attribute):
			sent = true
		case value == "" || !m.Matches(value, new(pattern.Address)):
			return true
		}
	}
	return !sent && p.excludes(c)
}

// ownsRowsOf reports whether the client's rows in the ledger of a policy are those of its present plan. The rows of a
// shared count do not say which policy the client has met, so the record decides.
func (p *plan) ownsRowsOf(c *policy.CompiledPolicy) bool {
	if c.Spec().Shares {
		return !p.excludes(c)
	}
	return !p.hasLeft(c)
}

// hasHad reports whether a record of the client has had the tier or the label that an attribute names.
func (p *plan) hasHad(attribute string) bool {
	name, isLabel := strings.CutPrefix(attribute, reserved.LabelPrefix)
	return slices.ContainsFunc(p.history, func(e terms.Entry) bool {
		return (isLabel && e.Labels[name] != "") || (!isLabel && e.Tier != "")
	})
}

// An account is one client as a customer's page shows it.
type account struct {
	*plan
	Domain, Attribute, ID, Name string
	Stored                      bool // the client has a record
	Tier                        string
	Labels                      map[string]string
	Access                      string
	AccessUntil, Expires        *time.Time
	// TierUntil is when the tier ends, or nil. AfterTier says what follows.
	TierUntil *time.Time
	AfterTier string
	// From and To are the first and the last day of the present period in Zone. They are zero if nothing is monthly.
	From, To time.Time
	Zone     *time.Location
	Limits   []planLimit
	Terms    []term
	// Month is the client's own, and Tiers are those that it could have.
	Month terms.Month
	Tiers []string
	// Blocks are the entries of lists that block the client's id.
	Blocks []keyBlock

	// suspended is set if the record has the access allow, and the end of its tier has blocked the client.
	suspended bool

	search string            // the parameter that has revealed the secret id of a client without a record
	units  map[string]string // of the domain's limits, by POLICY/LIMIT with the policy's name or id
}

// Blocked reports whether the client's record or a list blocks it.
func (a *account) Blocked() bool { return a.Access == "block" || len(a.Blocks) > 0 }

// WasExempt reports whether lifting the block of the record gives the client its exemption back.
func (a *account) WasExempt() bool { return a.suspended || a.record.Previous().Exempt }

// EndBefore says how the tier was to end before its cancellation. It is "" if the tier began with its end.
func (a *account) EndBefore() string {
	switch end := a.record.Previous().End; {
	case end == nil || a.TierUntil == nil:
		return ""
	case end.Until.IsZero():
		return "has no end"
	default:
		return "ends on " + a.Local(end.Until) + ", " + afterTier(&records.Client{NextTier: end.NextTier, NextAccess: end.NextAccess})
	}
}

// CancelledAt returns when a cancellation would end the tier: with the period, unless the tier ends sooner.
func (a *account) CancelledAt() time.Time {
	end := time.Date(a.To.Year(), a.To.Month(), a.To.Day()+1, 0, 0, 0, 0, a.Zone)
	if a.TierUntil != nil && a.TierUntil.Before(end) {
		return *a.TierUntil
	}
	return end
}

// A planLimit is a limit that the client's record can change, with the numbers of its contract.
type planLimit struct {
	shownLimit
	Policy string
	// countName is the id that the policy shares with other plans, or else its name.
	countName string
}

// A term is a limit of the client's own, an override or a grant.
type term struct {
	// Kind is the field of the record.
	Kind, Limit, What, ID string
	Until                 time.Time
	Withdrawal            bool
}

func accountOf(q *request, domain, id string) *account {
	clients, p := q.clients(domain), planOf(q, domain, id)
	r := p.record
	a := &account{
		plan: p, Domain: domain, Attribute: clients.Attribute, ID: q.labelOf(clients.Attribute, r.ID), Name: clients.Name(r),
		Stored: clients.Find(id) != nil, Tier: clients.Tier(r), Labels: map[string]string{},
		Expires: r.Expires, Zone: r.Month.In(time.UTC),
	}
	if searched, _ := q.searched(); searched == id && !a.Stored && a.ID != id {
		a.search = q.Query.Get(searchParameter)
	}
	for name, value := range r.Labels {
		a.Labels[name] = clients.Show(name, value)
	}
	if r.AccessUntil == nil || r.AccessUntil.After(q.Date()) {
		a.Access, a.AccessUntil = r.Access, r.AccessUntil
	}
	if stored := clients.Find(id); stored != nil && stored.Access == "allow" && a.Access == "block" {
		a.suspended = stored.AccessUntil == nil || stored.AccessUntil.After(q.Date())
	}
	monthly := r.Month.Day != 0
	units, present := map[string]string{}, map[string]document.Limit{}
	a.units, a.Blocks = units, blocksOf(q, domain, clients.Attribute, r.ID)
	for _, c := range q.cfg.Policies().Policies {
		if c.Domain != domain || !c.OfOneClient() || c.Arm == policy.Candidate {
			continue
		}
		for _, l := range c.Spec().Limits {
			units[c.Name+"/"+l.Name], units[c.Spec().ID+"/"+l.Name] = l.Cost.Attribute, l.Cost.Attribute
			if p.excludes(c) {
				continue
			}
			present[c.Name+"/"+l.Name], present[c.Spec().CountName()+"/"+l.Name] = l, l
			shared, _ := a.own(l, r.Limits[c.Spec().CountName()][l.Name])
			contract, _ := a.own(shared.Limit, r.Limits[c.Name][l.Name])
			if len(a.Limits) < maxPlanLimits {
				a.Limits = append(a.Limits, planLimit{contract, c.Name, c.Spec().CountName()})
			}
			monthly = monthly || l.Numbers.Calendar == bucket.Month
		}
	}
	now := q.Now().UnixNano()
	if period, ok := q.cfg.Policies().Period(domain, clients.Table.Client(domain, r.ID, now), now); ok && monthly {
		a.From, a.To, a.Zone = terms.Midnight(period.First, time.UTC), terms.Midnight(period.Last, time.UTC), period.Zone
	}
	a.TierUntil, a.AfterTier, a.Month = r.TierUntil, afterTier(r), r.Month
	a.addLimits("limits", r.Limits, present)
	a.addLimits("overrides", r.OverridesAt(q.Date()), present)
	grants := q.cfg.Policies().MovedGrants(domain, r.Compiled(now), r.Grants)
	newestFirst := func(x, y string) int { return cmp.Or(r.Grants[y].Given.Compare(r.Grants[x].Given), cmp.Compare(x, y)) }
	for _, id := range slices.SortedFunc(maps.Keys(r.Grants), newestFirst) {
		if g := grants[id]; !g.Ended(q.Now(), clock.Lead(q.cfg.Clock)) {
			what := "+" + amount(g.Amount, units[g.Limit])
			if g.Amount < 0 {
				what = "−" + amount(-g.Amount, units[g.Limit])
			}
			a.Terms = append(a.Terms, term{"grants", g.Limit, what, id, g.Until, g.Amount < 0})
		}
	}
	return a
}

// Local returns a time in the zone of the client's month.
func (a *account) Local(t time.Time) string {
	return t.In(a.Zone).Format("Mon, Jan 2, 2006, 15:04 MST")
}

// afterTier says what follows the tier of a record.
func afterTier(r *records.Client) string {
	if r.NextAccess != "" {
		return "then blocked"
	}
	return "then " + cmp.Or(r.NextTier, "no tier")
}

func (a *account) addLimits(kind string, all policy.ClientLimits, present map[string]document.Limit) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, limit := range slices.Sorted(maps.Keys(all[name])) {
			t, numbers := term{Kind: kind, Limit: name + "/" + limit, What: "no effect in the present plan"}, all[name][limit]
			if kind == "overrides" {
				numbers, t.Until, _ = numbers.CutUntil() // the record is valid
			}
			l, fits := a.own(present[t.Limit], numbers)
			if fits {
				t.What = l.Words()
			}
			a.Terms = append(a.Terms, t)
		}
	}
}

// own returns a limit in the client's month, with other numbers if they fit it.
func (a *account) own(l document.Limit, numbers policy.LimitFields) (_ shownLimit, fits bool) {
	changes := document.ReadOverrides(numbers)
	changed, fits := changes.Apply(&l)
	if fits {
		l.Numbers, l.Rate = changed, cmp.Or(numbers["rate"], l.Rate)
	}
	if l.Numbers.Calendar == bucket.Month && a.record.Month.Day != 0 {
		l.Numbers.Anchor = int32(a.record.Month.Day - 1)
	}
	return shownLimit{l}, fits
}

// Address returns that of the client's page, or of an action below it.
func (a *account) Address(action string) string {
	return address(customersPath+action, url.Values{}, []string{"domain", a.Domain, "value", a.ID, searchParameter, a.search})
}

// Overridable returns the limits that can get an override.
func (a *account) Overridable() []planLimit {
	return slices.DeleteFunc(slices.Clone(a.Limits), func(l planLimit) bool { return l.Prepaid() })
}

// Quotas returns the limits that can get a grant.
func (a *account) Quotas() []planLimit {
	return slices.DeleteFunc(slices.Clone(a.Limits), func(l planLimit) bool { return !bucket.IsQuota(&l.Numbers) })
}

// UnitWords says in what the amounts of the client's quotas are written, as " in $".
func (a *account) UnitWords() string {
	var units []string
	for _, l := range a.Quotas() {
		sign, _ := currencyOf(l.Cost.Attribute)
		if unit := cmp.Or(sign, l.Cost.Attribute, "hits"); !slices.Contains(units, unit) {
			units = append(units, unit)
		}
	}
	return " in " + strings.Join(units, " or ")
}

// GrantID returns the id that a form proposes, so that sending it twice gives one grant.
func (*account) GrantID() string { return "dashboard-" + strings.ToLower(rand.Text()[:10]) }

// WholeGrants returns the live grants that can be taken back. A withdrawal with an id of its own may have taken a part of any.
func (a *account) WholeGrants() []term {
	return slices.DeleteFunc(slices.Clone(a.Terms), func(t term) bool {
		_, withdrawn := a.record.Grants[terms.Withdrawn+t.ID]
		inPart := func(w term) bool {
			return w.Withdrawal && w.Limit == t.Limit && !strings.HasPrefix(w.ID, terms.Withdrawn)
		}
		return t.Kind != "grants" || t.Withdrawal || withdrawn || slices.ContainsFunc(a.Terms, inPart)
	})
}
