package policy

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unique"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/extra"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/document"
)

// ownTerms are what a client's record changes of the numbers of limits. They are read when the record is applied.
type ownTerms struct {
	changes []change
	// history is nil unless the client's calendar has changed.
	history terms.History
	// bound has, for each arm, the limits of the policies that the client has met.
	bound [2]atomic.Pointer[boundLimits]
}

// A change is what a record says of one limit.
type change struct {
	kind changeKind
	// policy is the name or the shared id of a policy. It is the id in a grant.
	policy, limit string
	fields        document.Overrides
	// amount is that of a grant, and negative in a withdrawal.
	amount int64
	// until is when the change ends, in nanoseconds since the Unix epoch.
	until int64
	// ofPeriodSince is when a grant was given that ends with its period, and 0 for any other change.
	ofPeriodSince int64
}

// A changeKind says in which order changes apply.
type changeKind int

const (
	ownLimit changeKind = iota
	override
	grant
)

const never = math.MaxInt64

// leadTolerance is by how much [Facts.Lead] may change before what depends on it is computed again.
const leadTolerance = int64(time.Second)

// boundLimits are what a client's terms make of one policy during a span of time.
type boundLimits struct {
	of          *index
	policy      *document.Policy
	from, until int64
	lead        int64
	limits      []CompiledLimit
	next        *boundLimits
}

// SetTerms gives a new client its overrides, the beginning of its month, and its grants. They must be valid.
func (c *Client) SetTerms(overrides ClientLimits, month terms.Month, grants map[string]terms.Grant) {
	if month != (terms.Month{}) {
		c.month = unique.Make(month)
	}
	c.addLimits(overrides, override)
	for _, g := range grants {
		credit := change{kind: grant, amount: g.Amount, until: never}
		credit.policy, credit.limit, _ = strings.Cut(g.Limit, "/")
		if !g.Until.IsZero() {
			credit.until = g.Until.UnixNano()
		}
		if g.OfPeriod {
			credit.ofPeriodSince = g.Given.UnixNano()
		}
		c.add(credit)
	}
}

// addLimits adds limits to a client's terms. Each override has the field until.
func (c *Client) addLimits(all ClientLimits, kind changeKind) {
	for policy, limits := range all {
		for name, fields := range limits {
			until := int64(never)
			if kind == override {
				numbers, end, _ := fields.CutUntil()
				fields, until = numbers, end.UnixNano()
			}
			c.add(change{kind: kind, policy: policy, limit: name, fields: document.ReadOverrides(fields), until: until})
		}
	}
}

func (c *Client) add(one change) {
	if c.own == nil {
		c.own = new(ownTerms)
	}
	c.own.changes = append(c.own.changes, one)
}

// limitsFor returns the limits that a policy has at now for a client, which is nil if it is unknown. The first request
// under a document joins the record's numbers to the policy's, so that a change of policies walks no records. lead is
// [Facts.Lead].
func (d *domainPolicies) limitsFor(p *CompiledPolicy, c *Client, now, lead int64) []CompiledLimit {
	if !p.OfOneClient() {
		c = nil
	}
	switch plain := c == nil || c.own == nil; {
	case plain && p.moved != nil:
		c = p.moved.standIn(c)
	case c == nil:
		return p.Limits
	case plain:
		return p.limitsIn(c.month)
	}
	first := c.own.bound[p.Arm].Load()
	if first != nil && first.of != d.index {
		first = nil
	}
	for b := first; b != nil; b = b.next {
		if b.policy != p.spec {
			continue
		}
		if now >= b.from && now < b.until && max(lead-b.lead, b.lead-lead) < leadTolerance {
			return b.limits
		}
		first = nil
		break
	}
	b := c.bind(p, now, lead)
	b.of, b.next = d.index, first
	c.own.bound[p.Arm].Store(b)
	return b.limits
}

// limitsIn returns the limits of a policy for the clients that have a record with a month, which may be none. They share them.
func (p *CompiledPolicy) limitsIn(month unique.Handle[terms.Month]) []CompiledLimit {
	limits, known := p.months.Load(month)
	if !known {
		limits, _ = p.months.LoadOrStore(month, p.limitsWith(month, nil, nil))
	}
	return limits.([]CompiledLimit)
}

// bind returns the limits of p with the client's numbers. Fields that do not fit the policy change nothing.
func (c *Client) bind(p *CompiledPolicy, now, lead int64) *boundLimits {
	b := &boundLimits{policy: p.spec, until: never, lead: lead}
	changed, granted := map[string]bucket.Limit{}, map[string]int64{}
	extras := map[string]extra.Amounts{}
	for _, one := range c.own.changesOf(p) {
		at := slices.IndexFunc(p.Limits, func(l CompiledLimit) bool { return l.Name == one.limit })
		if at < 0 {
			continue
		}
		l := p.spec.Limits[at]
		if numbers, before := changed[l.Name]; before {
			l.Numbers = numbers
		}
		until := one.until
		if one.ofPeriodSince != 0 {
			until = p.grantEnd(c, at, &l.Numbers, one.ofPeriodSince, until)
		} else { // a date: buckets compare it with weir's own time
			until = min(until, never-lead) + lead
		}
		if amount := one.extraAmount(&l); amount != 0 {
			if extras[l.Name] == nil {
				extras[l.Name] = extra.Amounts{}
			}
			extras[l.Name][until] += amount
			changed[l.Name] = l.Numbers // the client needs a rule of its own, also after the end
		}
		if now >= until {
			b.from = max(b.from, until)
			continue
		}
		b.until = min(b.until, until)
		if numbers, fits := one.apply(&l); fits {
			changed[l.Name] = numbers
			if one.kind == grant {
				granted[l.Name] += numbers.Count - l.Numbers.Count
			}
		}
	}
	for name, numbers := range changed { // only the sum of grants and withdrawals has bounds
		bounded := min(max(numbers.Count, 0), numbers.MaxCount())
		granted[name] += bounded - numbers.Count
		numbers.Count = bounded
		changed[name] = numbers
	}
	switch {
	case c.own.history != nil || p.moved != nil:
		b.limits = p.limitsInPeriod(c, changed, granted, time.Unix(0, now), b)
	case len(changed) > 0:
		b.limits = p.limitsWith(c.month, changed, granted)
	default:
		b.limits = p.limitsIn(c.month)
	}
	for i := range b.limits {
		if amounts := extras[b.limits[i].Name]; amounts != nil {
			b.limits[i].Rule.Terms.Extra = amounts.At(now)
		}
	}
	return b
}

// extraAmount returns what the change adds to a quota, if it has an end of its own. It returns 0 otherwise.
func (c *change) extraAmount(l *document.Limit) int64 {
	if c.until == never || c.ofPeriodSince != 0 || !bucket.IsQuota(&l.Numbers) {
		return 0
	}
	numbers, fits := c.apply(l)
	if !fits {
		return 0
	}
	return numbers.Count - l.Numbers.Count
}

// changesOf returns the changes of a policy in the order in which they apply. Within a kind, its name beats its id.
func (t *ownTerms) changesOf(p *CompiledPolicy) (all []*change) {
	for kind := ownLimit; kind <= grant; kind++ {
		names := []string{p.sharedID, p.Name}
		if kind == grant {
			names = []string{p.spec.ID}
		}
		for _, name := range names {
			for i := range t.changes {
				if c := &t.changes[i]; c.kind == kind && c.policy == name && name != "" {
					all = append(all, c)
				}
			}
		}
	}
	return all
}

func (c *change) apply(l *document.Limit) (numbers bucket.Limit, fits bool) {
	if c.kind != grant {
		return c.fields.Apply(l)
	}
	numbers = l.Numbers
	numbers.Count += c.amount
	return numbers, bucket.IsQuota(&numbers)
}

// limitsWith returns the limits of a policy in a month, with other numbers for some of them. The version stays that of
// the policy's numbers: at a bucket the newest version wins, and among equals the last request, so a change of a record
// applies at once. granted has the part of each count that comes from grants.
func (p *CompiledPolicy) limitsWith(
	own unique.Handle[terms.Month], changed map[string]bucket.Limit, granted map[string]int64,
) []CompiledLimit {
	var month terms.Month
	if own != (unique.Handle[terms.Month]{}) {
		month = own.Value()
	}
	limits := slices.Clone(p.Limits)
	for i := range limits {
		l := &limits[i]
		numbers, differs := changed[l.Name]
		if !differs {
			numbers = l.Rule.Limit
		}
		if numbers.Calendar == bucket.Month {
			numbers.Zone = month.In(numbers.Zone)
			if month.Day != 0 {
				numbers.Anchor = int32(month.Day - 1)
			}
		}
		rebooked := l.Zone != nil && month.Zone != ""
		l.Rule = p.clientRule(l.Rule, numbers, granted[l.Name])
		if rebooked {
			l.Zone = month.In(l.Zone)
			l.Rule.Series = rowname.HeadOf(p.spec.CountName(), l.Name, l.Cost.Attribute, l.Zone).Series()
		}
	}
	return limits
}

// Quota finds the limit that a grant names as POLICY/LIMIT, by the policy's name or id. It returns the same with the id,
// and when the limit's period ends for a client, which may be nil. That is the zero time for a prepaid balance.
func (s *Snapshot) Quota(domain, name string, c *Client, now int64) (limit string, ends time.Time, err error) {
	policy, limit, _ := strings.Cut(name, "/")
	d := s.domains[domain]
	if d == nil {
		return "", ends, fmt.Errorf("domain %s has no policies", domain)
	}
	if at, named := d.named[policy]; named && !slices.ContainsFunc(d.policies, hasID(policy)) {
		policy = d.policies[at].spec.ID
	}
	var numbers *bucket.Limit
	for i := range d.policies {
		p := &d.policies[i]
		at := slices.IndexFunc(p.Limits, func(l CompiledLimit) bool { return l.Name == limit })
		if p.spec.ID != policy || at < 0 {
			continue
		}
		if !p.OfOneClient() {
			return "", ends, d.notOfOneClient()
		}
		// Plans with one id have one period, unless the client's contract for one of them has another.
		own := &d.limitsFor(p, c, now, 0)[at].Rule.Limit
		if numbers == nil || !samePeriod(own, &p.Limits[at].Rule.Limit) {
			numbers = own
		}
	}
	switch {
	case numbers == nil:
		return "", ends, fmt.Errorf("domain %s has no limit %s: weir policy get shows the names", domain, name)
	case numbers.FirstHit:
		return "", ends, fmt.Errorf("%s has anchor first_hit, so its periods are not known ahead: override its rate instead", name)
	case !bucket.IsQuota(numbers):
		return "", ends, fmt.Errorf("%s is no quota, which is a fixed_window of an hour or more: override its rate instead", name)
	case numbers.Calendar != bucket.Prepaid:
		ends = time.Unix(0, numbers.Forgets(now)).UTC()
	}
	return policy + "/" + limit, ends, nil
}

func hasID(id string) func(CompiledPolicy) bool {
	return func(p CompiledPolicy) bool { return p.spec.ID == id }
}
