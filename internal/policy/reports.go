package policy

// This file chooses the limits for hits that have been served already.

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
)

// A historySource is [Records] that knows the earlier tiers and labels of clients.
type historySource interface {
	// ClientHistory returns nil if the client has never had a record.
	ClientHistory(domain, id string, now int64) terms.History
}

// An exemptionSource is [Records] that knows when clients had the access [Allow].
type exemptionSource interface {
	WasExempt(domain, id string, at int64) bool
}

// late reports whether the facts are for hits that were served before now.
func (f *Facts) late() bool { return f.Served != 0 && f.Served < f.Now }

// historyOf returns the history of a client, or nil.
func (sc *choiceScratch) historyOf(id string) terms.History {
	source, ok := sc.facts.Records.(historySource)
	if !ok {
		return nil
	}
	return source.ClientHistory(sc.domain, id, sc.facts.Now)
}

// lookUpClient returns the client with an id, or nil. For late hits it has the tier, labels and access of their time.
func (sc *choiceScratch) lookUpClient(id string) *Client {
	c := sc.facts.Records.Client(sc.domain, id, sc.facts.Date())
	if !sc.facts.late() {
		return c
	}
	history := sc.historyOf(id)
	if history == nil {
		return c
	}
	entry := history.At(time.Unix(0, sc.facts.Served))
	if c == nil && entry.Absent {
		return nil
	}
	then := NewClient(entry.Tier, entry.Labels, NoAccess, 0, nil)
	then.former = entry.Absent
	if c != nil {
		then.access, then.until = c.access, c.until
		then.limits, then.month, then.own = c.limits, c.month, c.own
	}
	if source, ok := sc.facts.Records.(exemptionSource); ok {
		then.access, then.until = NoAccess, 0
		if source.WasExempt(sc.domain, id, sc.facts.Served) {
			then.access = Allow
		}
	}
	return then
}

// clientOf returns the client of a request as it is now, and its history. Either may be nil.
func (s *Snapshot) clientOf(f Facts, domain string, attributes []Attribute) (*Client, terms.History) {
	attribute := s.domains[domain].clientAttribute()
	id := valueOf(attributes, attribute)
	if f.Records == nil || id == "" {
		return nil, nil
	}
	sc := choiceScratch{facts: f, domain: domain}
	history := sc.historyOf(id)
	if source, ok := f.Records.(hashedSource); ok && history == nil && source.HasHashedClients() {
		id = string(s.AppendValueHash([]byte(id), 0, 0))
		history = sc.historyOf(id)
	}
	return f.Records.Client(domain, id, f.Date()), history
}

// ChooseServed is [Snapshot.Choose] for hits that were served at f.Served. The client's tier and labels of that time choose
// the policies, and the ledger books the hits in the period of that time. The limits have today's numbers.
func (s *Snapshot) ChooseServed(f Facts, domain string, attributes []Attribute, c *Choice) {
	s.Choose(f, domain, attributes, c)
	if !f.late() {
		return
	}
	client, history := s.clientOf(f, domain, attributes)
	served, now := time.Unix(0, f.Served), time.Unix(0, f.Now)
	for i := range c.Winners {
		w := &c.Winners[i]
		w.Limits = w.Policy.limitsOfServed(w.Limits, client, served, now)
	}
	if history != nil && !history.At(served).SamePlan(history.At(now)) {
		var present Choice
		f.Served, f.Ignores = f.Now, Allow
		s.Choose(f, domain, attributes, &present)
		c.keepNumbersOf(&present)
	}
}

// limitsOfServed returns a client's present limits with the zone and the tag of the period in which hits were served. c may
// be nil.
func (p *CompiledPolicy) limitsOfServed(limits []CompiledLimit, c *Client, served, now time.Time) []CompiledLimit {
	if !p.OfOneClient() {
		c = nil
	}
	if regular := c == nil || c.own == nil || c.own.history == nil; regular && p.moved == nil {
		return limits
	}
	limits = slices.Clone(limits)
	for i := range limits {
		l, calendar := &limits[i], p.calendarOf(c, i)
		if l.Rule.Limit.Calendar == bucket.Month {
			stated := l.Rule.Limit
			if own := &p.Limits[i].Rule.Limit; own.Calendar == bucket.Month {
				stated = *own
			}
			ofQuota, _ := calendarOfQuota(&stated, calendar)
			l.LedgerOnly = !ofQuota.WindowAt(served).End.After(now)
		}
		if l.Zone == nil {
			continue
		}
		period := calendar.At(served)
		l.Zone = period.Zone
		l.Tag, _ = period.TagAt(served)
		head := rowname.HeadOf(p.spec.CountName(), l.Name, l.Cost.Attribute, l.Zone)
		head.Tag = l.Tag
		l.Rule = l.Rule.With(l.Rule.Limit)
		l.Rule.Series = head.Series()
	}
	return limits
}

// keepNumbersOf gives the limits of c the numbers that their buckets have in another choice. A bucket would otherwise go
// back to the numbers of the client's earlier plan.
func (c *Choice) keepNumbersOf(present *Choice) {
	for i := range c.Winners {
		w := &c.Winners[i]
		w.Limits = slices.Clone(w.Limits)
		for j := range w.Limits {
			l := &w.Limits[j]
			shared := present.LimitOf(w.Hash.Xor(l.Rule.Hash))
			if shared == nil {
				continue
			}
			rule := shared.Rule.With(shared.Rule.Limit)
			rule.Series = l.Rule.Series
			rule.Meter.Days, rule.Meter.Months = l.Rule.Meter.Days, l.Rule.Meter.Months
			l.Rule = rule
		}
	}
}

// LimitOf returns the limit of the choice that charges a bucket, or nil.
func (c *Choice) LimitOf(name bucket.Hash) *CompiledLimit {
	for i := range c.Winners {
		w := &c.Winners[i]
		for j := range w.Limits {
			if w.Hash.Xor(w.Limits[j].Rule.Hash) == name {
				return &w.Limits[j]
			}
		}
	}
	return nil
}

// OtherPlans returns a time for each other tier or set of labels that the client of a request had within some distance
// of f.Served, up to now. The latest comes first.
func (s *Snapshot) OtherPlans(f Facts, domain string, attributes []Attribute, distance time.Duration) (times []int64) {
	_, history := s.clientOf(f, domain, attributes)
	if len(history) < 2 {
		return nil
	}
	served := time.Unix(0, f.Served)
	seen := []*terms.Entry{history.At(served)}
	add := func(at time.Time) {
		entry := history.At(at)
		if !slices.ContainsFunc(seen, entry.SamePlan) {
			seen, times = append(seen, entry), append(times, at.UnixNano())
		}
	}
	for _, e := range slices.Backward(history) {
		if e.Until.Sub(served).Abs() <= distance && e.Until.UnixNano() <= f.Now {
			add(e.Until)
			add(e.Until.Add(-time.Nanosecond))
		}
	}
	return times
}

// shortestMonth is the length from which a quota counts all that a client has used in its billing period.
const shortestMonth = 27 * 24 * time.Hour

// KeepForImport reduces a choice to the limits that count what one client has used in its period so far. In each unit,
// those are its longest quota or balance, and any other of at least a month. Its other metered limits only book the use.
func (c *Choice) KeepForImport(now int64) {
	length := func(l *CompiledLimit) time.Duration {
		switch numbers := &l.Rule.Limit; {
		case numbers.IsBalance():
			return shortestMonth
		case numbers.Window(now) >= time.Hour:
			return min(numbers.Window(now), shortestMonth)
		}
		return 0
	}
	c.Winners = slices.DeleteFunc(c.Winners, func(w Winner) bool { return !w.Policy.OfOneClient() })
	longest := map[string]time.Duration{}
	for _, w := range c.Winners {
		for i := range w.Limits {
			if l := &w.Limits[i]; !l.Cost.Fixed {
				longest[l.Cost.Attribute] = max(longest[l.Cost.Attribute], length(l))
			}
		}
	}
	for i := range c.Winners {
		var kept []CompiledLimit
		for _, l := range c.Winners[i].Limits {
			l.LedgerOnly = length(&l) == 0 || length(&l) < longest[l.Cost.Attribute]
			if !l.Cost.Fixed && (!l.LedgerOnly || l.Zone != nil) {
				kept = append(kept, l)
			}
		}
		c.Winners[i].Limits = kept
	}
	c.Winners = slices.DeleteFunc(c.Winners, func(w Winner) bool { return len(w.Limits) == 0 })
}
