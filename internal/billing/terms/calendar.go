package terms

import (
	"cmp"
	"iter"
	"time"
)

const (
	// SettleTime is for how long after the end of a day a settlement still corrects that day's bill.
	SettleTime = 4 * time.Minute
	// CloseTime is how long after the end of its last day a period closes. It allows for clocks that differ.
	CloseTime = SettleTime + time.Minute
)

// A Calendar divides time into the billing periods of one client and limit. A change only affects the period that is
// open at its time, so a period that has ended stays as it is.
type Calendar struct {
	// Own is the client's history, and may be empty. Usual is that of the limit, and gives what the client's months leave
	// out. The last entry of each has no end.
	Own, Usual History
}

// A Period is one billing period.
type Period struct {
	Start, End time.Time
	// First and Last are the dates that a bill shows. First is the day on which a month that ends with Last begins, which
	// lies before Began if the client came later.
	First, Last, Began Date
	// Closes is when the period's bill becomes final.
	Closes time.Time
	// Day and Zone are those of the month at the period's end.
	Day  int
	Zone *time.Location

	// WindowStart stands for Start in a quota. It is the same for clients that began on the same date.
	WindowStart time.Time
	// Irregular is set if a bucket may still have a window of the calendar before a change.
	Irregular bool
	// Inherits is set if the period's hits may have been counted in a window that began earlier.
	Inherits bool

	// ownDays is the first date whose hits belong to the period even if they have no tag.
	ownDays Date
	// tag is the period's own, and subscription is that of the last period that a Begin made, or 0.
	tag, subscription Tag
}

// A Tag tells the ledger which period a hit belongs to when its date does not: on the day on which a subscription
// begins, and after a change to a zone further west. Later periods have higher tags.
type Tag = int64

// tagsPerDate is more than the periods that can begin on one date.
const tagsPerDate = 4 * MaxHistory

// TagAt returns the tag for the hits of a time in the period, and until when that holds. The hits of a subscription keep
// its tag, so that they share one account in the ledger.
func (p *Period) TagAt(now time.Time) (tag Tag, until time.Time) {
	ownFrom := Midnight(p.ownDays, p.Zone)
	if now.Before(ownFrom) && ownFrom.Before(p.End) {
		return p.tag, ownFrom
	}
	if now.Before(ownFrom) {
		return p.tag, p.End
	}
	return p.subscription, p.End
}

// Reached reports whether hits of a date with a tag belong to the period or a later one. Release v0.6.0 gave a late
// report the tag of the time at which it came. So a tag counts only from the day before the period, which a zone further west may still have.
func (p *Period) Reached(date Date, tag Tag) bool {
	return date >= p.ownDays || (tag >= p.tag && date >= p.Began-1)
}

// At returns the period that has a time.
func (c Calendar) At(t time.Time) (found Period) {
	for p := range c.Periods(t) {
		if found = p; p.End.After(t) {
			break
		}
	}
	return found
}

// Periods yields the periods without end, from one that begins no later than a time.
func (c Calendar) Periods(from time.Time) iter.Seq[Period] {
	return func(yield func(Period) bool) {
		first, changes := c.changes()
		if len(changes) > 0 && changes[0].at.Before(from) {
			from = changes[0].at
		}
		w := newWalk(first, from)
		for {
			var ended Period
			var over bool
			if len(changes) > 0 && changes[0].at.Before(w.open.End) {
				ended, over = w.apply(&changes[0])
				changes = changes[1:]
			} else {
				ended, over = w.next(), true
			}
			if over && !yield(ended) {
				return
			}
		}
	}
}

// MayOverlap reports whether release v0.5.0 may have exported days of a period as a part of the policy's month. It may if
// the period ended before the client's record expired, and a daily export may not have had the period by then.
func (c Calendar) MayOverlap(p *Period) bool {
	for _, e := range c.Own {
		expiredUnderOldRelease := e.Then == Adopt && !e.Absent
		if expiredUnderOldRelease && !p.End.After(e.Until) && e.Until.Before(p.Closes.Add(24*time.Hour)) {
			usual := Calendar{Usual: c.Usual}.At(p.Start)
			return usual.Began != p.Began || usual.Last != p.Last
		}
	}
	return false
}

// A month is a [Month] with all its fields filled in.
type month struct {
	day  int
	zone *time.Location
}

func monthOf(own, usual Month) month {
	return month{cmp.Or(own.Day, usual.Day, 1), own.In(usual.In(time.UTC))}
}

// A change is a moment at which the month changes, or a subscription begins.
type change struct {
	at   time.Time
	how  Transition
	next month
	// sameDay is set if the client has a day of its own, and keeps it.
	sameDay bool
	// inherits is set if the client adopts the usual month, in whose window release v0.5.0 may have counted its hits.
	inherits bool
}

// changes merges the two histories.
func (c Calendar) changes() (first month, all []change) {
	own, usual := c.Own, c.Usual
	if len(own) == 0 {
		own = History{{}}
	}
	first = monthOf(own[0].Month, usual[0].Month)
	for was := first; len(own) > 1 || len(usual) > 1; {
		var ch change
		ownDay := own[0].Month.Day
		if len(usual) == 1 || (len(own) > 1 && own[0].Until.Before(usual[0].Until)) {
			ch.at, ch.how, own = own[0].Until, own[0].Then, own[1:]
		} else {
			ch.at, usual = usual[0].Until, usual[1:]
		}
		ch.next = monthOf(own[0].Month, usual[0].Month)
		newDay := own[0].Month.Day != ownDay
		ch.sameDay = !newDay && ownDay != 0
		ch.inherits = ch.how == Adopt && own[0].Absent
		switch {
		case ch.how == MoveOnDate:
			ch.at = Midnight(DateOf(ch.at.Add(earliestZone), time.UTC), was.zone)
		case newDay && own[0].Month.Day == ch.at.In(ch.next.zone).Day(): // as a payment provider sets it
			ch.how = Begin
		}
		if len(all) > 0 {
			ch.at = later(ch.at, all[len(all)-1].at)
		}
		if ch.how == Begin || ch.next != was {
			all = append(all, ch)
		}
		was = ch.next
	}
	return first, all
}

// A walk goes through the periods of a calendar.
type walk struct {
	open Period
	// following is the month of the periods after the open one.
	following month
	// changed is the time of the last change.
	changed time.Time
	// reached is the latest date on which hits may have been booked, in any zone, up to the last change.
	reached Date
	// zones are those that the client has left.
	zones []pastZone
}

type pastZone struct {
	zone  *time.Location
	until time.Time
}

func newWalk(m month, at time.Time) *walk {
	w := &walk{following: m}
	first := lastDay(DateOf(at, m.zone), m.day)
	w.begin(Midnight(first, m.zone), first, first)
	return w
}

// LongestPeriod is how many days a move can make a period last. A meter may keep only [EarlierDefaultDays], which leaves a
// week for the export. A period that would last longer ends as it was to, and a short one follows.
const LongestPeriod = 55

// longestWindow is longer than any window of a month lasts after a change.
const longestWindow = 32 * 24 * time.Hour

// begin replaces the open period by one of the following month.
func (w *walk) begin(start time.Time, first, ownDays Date) {
	before := w.open
	p := Period{Start: start, WindowStart: start, First: first, Began: first, subscription: before.subscription}
	p.ownDays = max(ownDays, before.ownDays)
	p.tag = max(Tag(p.ownDays)*tagsPerDate, before.tag+1)
	p.Irregular = start.Before(w.changed.Add(longestWindow))
	w.open = p
	w.endAfter(max(first, DateOf(start, w.following.zone)), start)
}

// endAfter gives the open period the following month, and lets it end before that month's first day after a date, but
// not before a time.
func (w *walk) endAfter(date Date, now time.Time) {
	p, m := &w.open, w.following
	if p.Zone != nil && p.Zone != m.zone {
		w.zones = append(w.zones, pastZone{p.Zone, now})
	}
	next := nextDay(date, m.day)
	p.Day, p.Zone, p.Last, p.End = m.day, m.zone, next-1, later(Midnight(next, m.zone), now)
}

// ended returns the open period with its time of closing. A date is over once it has ended in each zone in which it may
// have been booked.
func (w *walk) ended(lastBooked Date) Period {
	p := w.open
	over := later(p.End, Midnight(lastBooked+1, p.Zone))
	for _, z := range w.zones {
		if DateOf(z.until, z.zone) >= lastBooked-1 {
			over = later(over, Midnight(lastBooked+1, z.zone))
		}
	}
	p.Closes = over.Add(CloseTime)
	return p
}

// next ends the open period at its end. After a change to a zone further west, it may have hits of the date after its last.
func (w *walk) next() Period {
	lastBooked := max(w.open.Last, w.reached)
	p := w.ended(lastBooked)
	if w.following != (month{p.Day, p.Zone}) {
		w.changed = p.End
	}
	w.begin(p.End, p.Last+1, lastBooked+1)
	return p
}

// apply makes a change within the open period, and returns that period if the change has ended it. The first row that
// matches applies. In the examples, the open period is 5 January to 4 February, and the change comes on 20 January.
//
//	transition   condition                                      the open period                  example
//	Leave                                                       ends as planned                  to 4 Feb
//	MoveOnDate                                                  ends before the new day          day 25: to 24 Jan
//	Begin        same own day, and the period has renewed today goes on, as in a Move
//	Begin                                                       ends now, and a new one begins   to 19 Jan; 20 Jan to 19 Feb
//	Adopt        the new day has passed within the period       is divided at that day           day 9: to 8 Jan; 9 Jan to 8 Feb
//	Move, Adopt  it would last longer than LongestPeriod        ends as planned
//	Move, Adopt                                                 ends before the new day          day 9: to 8 Feb
func (w *walk) apply(c *change) (ended Period, over bool) {
	p := &w.open
	w.following = c.next
	today, todayThere := DateOf(c.at, p.Zone), DateOf(c.at, c.next.zone)
	day := lastDay(todayThere, c.next.day)
	w.reached = max(w.reached, today)
	how := c.how
	if renewed := today == p.Began && p.tag != p.subscription; how == Begin && c.sameDay && renewed {
		how = Move // it is the payment for the period that has begun today
	}
	switch how {
	case Leave:
		return ended, false
	case MoveOnDate:
		p.Inherits = true
		w.endAfter(today, c.at)
		return ended, false
	case Begin:
		p.End, p.Last = c.at, max(p.Began, today-1)
		ended, w.changed = w.ended(w.reached), c.at
		w.begin(c.at, todayThere, w.reached+1)
		p.First, p.subscription = day, p.tag
		p.WindowStart = later(Midnight(todayThere, p.Zone), ended.WindowStart.Add(time.Second))
		return ended, true
	}
	w.changed, p.Inherits = c.at, p.Inherits || c.inherits
	start := Midnight(day, c.next.zone)
	if c.how == Adopt && day > p.Began && day >= p.ownDays && start.After(p.Start) {
		p.End, p.Last = start, day-1
		ended = w.ended(max(today, todayThere))
		w.begin(start, day, day)
		w.zones, p.Inherits = append(w.zones, pastZone{ended.Zone, c.at}), true
		return ended, true
	}
	after := max(min(today, todayThere), p.Began)
	if nextDay(after, c.next.day)-p.Began > LongestPeriod {
		return ended, false
	}
	p.Irregular = true
	w.endAfter(after, c.at)
	if monthBegins := lastDay(p.Last, p.Day); c.how == Adopt {
		p.First = min(p.First, monthBegins)
	} else { // days before the client came are shown only as far as they complete a month
		p.First = max(p.First, min(monthBegins, p.Began))
	}
	return ended, false
}
