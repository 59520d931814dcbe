package policy

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
)

// movedCalendars is what a policy needs if an edit has changed the month of one of its limits.
type movedCalendars struct {
	// usual has the history of each limit, or nil for one that has not changed.
	usual []terms.History
	// standIns has a Client for each month, which stands for the clients that have no other terms.
	standIns sync.Map
	// unknown stands for the clients that have no record.
	unknown *Client
}

// movedCalendarsOf returns nil if the months of a policy's limits have always been what they are.
func movedCalendarsOf(p *CompiledPolicy, past terms.Calendars) (moved *movedCalendars) {
	if len(past.Limits) == 0 {
		return nil
	}
	for i := range p.Limits {
		name := p.Limits[i].Name
		history := past.Of(metermonth.Name(p.spec.ID, name), metermonth.Of(p.spec, name))
		if !metermonth.Has(p.spec, &p.spec.Limits[i]) || !history.ChangesCalendar() {
			continue
		}
		if moved == nil {
			moved = &movedCalendars{usual: make([]terms.History, len(p.Limits)), unknown: &Client{own: new(ownTerms)}}
		}
		moved.usual[i] = history
	}
	return moved
}

// standIn returns a client that has the month of c, which may be nil, and remembers the limits of its period.
func (m *movedCalendars) standIn(c *Client) *Client {
	if c == nil {
		return m.unknown
	}
	standIn, known := m.standIns.Load(c.month)
	if !known {
		standIn, _ = m.standIns.LoadOrStore(c.month, &Client{month: c.month, own: new(ownTerms)})
	}
	return standIn.(*Client)
}

// SetHistory gives a new client the history of its terms. A former client has no record any more, but keeps its grants
// and its open period.
func (c *Client) SetHistory(h terms.History, former bool) {
	c.former = former
	if !h.ChangesCalendar() {
		return
	}
	if c.own == nil {
		c.own = new(ownTerms)
	}
	c.own.history = h
}

// ownMonth returns the month of a client, which may be nil.
func (c *Client) ownMonth() terms.Month {
	if c == nil || c.month == (unique.Handle[terms.Month]{}) {
		return terms.Month{}
	}
	return c.month.Value()
}

// calendarOf returns the calendar of a client, which may be nil, for one of the policy's limits.
func (p *CompiledPolicy) calendarOf(c *Client, place int) terms.Calendar {
	calendar := terms.Calendar{
		Own:   terms.History{{Month: c.ownMonth()}},
		Usual: terms.History{{Month: metermonth.Of(p.spec, p.Limits[place].Name)}},
	}
	if c != nil && c.own != nil && c.own.history != nil {
		calendar.Own = c.own.history
	}
	if p.moved != nil && p.moved.usual[place] != nil {
		calendar.Usual = p.moved.usual[place]
	}
	return calendar
}

// limitsInPeriod returns the limits of a policy in the period that a client has at a time, with other numbers for some
// of them. It also narrows b to the time for which they hold.
func (p *CompiledPolicy) limitsInPeriod(
	c *Client, changed map[string]bucket.Limit, granted map[string]int64, now time.Time, b *boundLimits,
) []CompiledLimit {
	limits := slices.Clone(p.Limits)
	unknown := p.moved != nil && c == p.moved.unknown
	var key []byte
	for i := range limits {
		l := &limits[i]
		numbers, differs := changed[l.Name]
		if !differs {
			numbers = l.Rule.Limit
		}
		calendar := p.calendarOf(c, i)
		period := calendar.At(now)
		tag, until := period.TagAt(now)
		b.from, b.until = max(b.from, period.Start.UnixNano()), min(b.until, until.UnixNano())
		if numbers.Calendar == bucket.Month {
			window := period
			if ofQuota, differs := calendarOfQuota(&numbers, calendar); differs || calendar.Own.Ends() != nil {
				window = ofQuota.WindowAt(now)
			}
			b.until = min(b.until, window.End.UnixNano())
			numbers = inWindow(numbers, &window)
		}
		if unknown {
			l.Rule = l.Rule.With(numbers)
		} else {
			l.Rule = p.clientRule(l.Rule, numbers, granted[l.Name])
		}
		if l.Zone != nil {
			l.Zone, l.Tag = period.Zone, tag
			head := rowname.HeadOf(p.spec.CountName(), l.Name, l.Cost.Attribute, l.Zone)
			head.Tag = tag
			l.Rule.Series = head.Series()
		}
		key = fmt.Append(key, numbers.Anchor, numbers.Span, l.Tag, " ", numbers.ZoneName(), " ", period.Zone, ";")
	}
	if len(changed) > 0 || unknown {
		return limits
	}
	return p.periods.share(string(key), limits)
}

// calendarOfQuota returns the calendar of a monthly quota, and whether that differs from the calendar of its bill. A meter may
// have another zone than its limit, and a contract another period than its policy.
func calendarOfQuota(numbers *bucket.Limit, billed terms.Calendar) (_ terms.Calendar, differs bool) {
	quota := terms.Month{Day: int(numbers.Anchor) + 1, Zone: numbers.Zone.String()}
	if quota == billed.Usual[len(billed.Usual)-1].Month {
		return billed, false
	}
	return terms.Calendar{Own: billed.Own, Usual: monthsOfQuota(quota, billed.Usual)}, true
}

// monthsOfQuota returns the history of a quota whose month differs from that of its bill. If only the zones differ, its day
// moves with that of the bill.
func monthsOfQuota(quota terms.Month, billed terms.History) terms.History {
	if quota.Day != billed[len(billed)-1].Month.Day {
		return terms.History{{Month: quota}}
	}
	months := slices.Clone(billed)
	for i := range months {
		months[i].Month.Zone = quota.Zone
	}
	return months
}

func inWindow(numbers bucket.Limit, p *terms.Period) bucket.Limit {
	numbers.Anchor, numbers.Zone = int32(p.Day-1), p.Zone
	if p.Irregular {
		from := p.WindowStart.UnixNano()
		numbers.Span = limit.Span{From: from, To: max(p.End.UnixNano(), from), Inherits: p.Inherits}
	}
	return numbers
}

// maxSharedLimits is how many periods a policy remembers before it forgets them all.
const maxSharedLimits = 4096

// sharedLimits lets the clients of one period use the same limits, so that the rules stay few and in the cache.
type sharedLimits struct {
	byPeriod sync.Map
	count    atomic.Int32
}

func (s *sharedLimits) share(key string, limits []CompiledLimit) []CompiledLimit {
	shared, known := s.byPeriod.LoadOrStore(key, limits)
	if known {
		return shared.([]CompiledLimit)
	}
	if s.count.Add(1) > maxSharedLimits {
		s.count.Store(0)
		s.byPeriod.Clear()
	}
	return limits
}

// Period returns the billing period that a client, which may be nil, has at now. It is that of the domain's first
// monthly limit that counts each client, or else of its first metered one. It reports false if there is neither.
func (s *Snapshot) Period(domain string, c *Client, now int64) (terms.Period, bool) {
	d := s.domains[domain]
	if d == nil {
		return terms.Period{}, false
	}
	monthly := func(l CompiledLimit) bool { return l.Rule.Limit.Calendar == bucket.Month }
	metered := func(l CompiledLimit) bool { return l.Zone != nil }
	for _, wanted := range []func(CompiledLimit) bool{monthly, metered} {
		for i := range d.policies {
			p := &d.policies[i]
			if place := slices.IndexFunc(p.Limits, wanted); place >= 0 && p.OfOneClient() {
				return p.calendarOf(c, place).At(time.Unix(0, now)), true
			}
		}
	}
	return terms.Period{}, false
}
