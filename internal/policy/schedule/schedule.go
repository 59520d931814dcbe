// Package schedule says when a policy applies: on days of the week, between hours of the
// day, on dates, from one instant to another.
//
// A [Schedule] is read off the clock of its time zone: an hour that daylight saving time
// skips begins at the jump, and one that comes twice counts twice. It is made of the texts
// that documents have, is immutable once [Schedule.Check] was called, and safe for
// concurrent use. The package does no I/O, reads no clock and starts no goroutine.
package schedule

import (
	"errors"
	"slices"
	"time"
)

const dayMinutes = 24 * 60

// A Schedule is on at the instants that meet all its fields. The zero value of a field
// means any; Zone must be set.
type Schedule struct {
	Zone  *time.Location
	Days  Days
	Hours []Hours
	Dates []Dates
	// From and Until bound it, in nanoseconds since the Unix epoch; 0 = no bound. Until is
	// the first instant after it.
	From, Until int64
}

// Days are days of the week, a bit each, from Sunday on.
type Days uint8

// Hours are a time of each day, in minutes from midnight. If End is not after Begin, it is
// on the next day, and belongs to the day on which it begins.
type Hours struct{ Begin, End int }

// Dates are days from one date to another, both included.
type Dates struct{ First, Last Date }

// A Date is a day of the calendar; Year 0 means every year.
type Date struct {
	Year  int
	Month time.Month
	Day   int
}

// On reports whether the schedule is on at an instant, in nanoseconds since the Unix epoch.
// It does not allocate.
func (s *Schedule) On(now int64) bool {
	if s.From != 0 && now < s.From || s.Until != 0 && now >= s.Until {
		return false
	}
	if s.Days == 0 && len(s.Hours) == 0 && len(s.Dates) == 0 {
		return true
	}
	t := time.Unix(0, now).In(s.Zone)
	if len(s.Hours) == 0 {
		return s.begins(t)
	}
	hour, minute, _ := t.Clock()
	at := hour*60 + minute
	for _, h := range s.Hours {
		switch {
		case h.Begin < h.End:
			if at >= h.Begin && at < h.End && s.begins(t) {
				return true
			}
		case at >= h.Begin && s.begins(t), at < h.End && s.begins(dateAt(t).noon().AddDate(0, 0, -1)):
			return true
		}
	}
	return false
}

// begins reports whether hours may begin on the day of t, by days and dates.
func (s *Schedule) begins(t time.Time) bool {
	return (s.Days == 0 || s.Days&(1<<t.Weekday()) != 0) && s.dated(t)
}

func (s *Schedule) dated(t time.Time) bool {
	if len(s.Dates) == 0 {
		return true
	}
	d := dateAt(t)
	for i := range s.Dates {
		if s.Dates[i].holds(d) {
			return true
		}
	}
	return false
}

func dateAt(t time.Time) Date {
	y, m, d := t.Date()
	return Date{y, m, d}
}

func (d *Dates) holds(day Date) bool {
	if d.First.Year == 0 {
		day.Year = 0
		if d.Last.before(d.First) { // across the end of the year
			return !day.before(d.First) || !d.Last.before(day)
		}
	}
	return !day.before(d.First) && !d.Last.before(day)
}

func (d Date) before(o Date) bool {
	if d.Year != o.Year {
		return d.Year < o.Year
	}
	return d.Month < o.Month || d.Month == o.Month && d.Day < o.Day
}

// searchedDays are looked at for a day on which a schedule is on: the calendar's days of
// the week repeat after 28 years, or after 40 around a century without a leap day.
const searchedDays = 40 * 366

// errNever is returned by Check for a schedule without an instant.
var errNever = errors.New("the schedule is never on: no day meets all that is given")

// Check reports a schedule that is never on.
func (s *Schedule) Check() error {
	if s.From != 0 && s.Until != 0 && s.From >= s.Until {
		return errors.New("until is not after from: the schedule is never on")
	}
	if s.Days == 0 && len(s.Dates) == 0 {
		return nil
	}
	begin := time.Date(2000, 1, 1, 12, 0, 0, 0, time.UTC)
	if i := slices.IndexFunc(s.Dates, func(d Dates) bool { return d.First.Year == 0 }); i < 0 && len(s.Dates) > 0 {
		// Only years that are named count.
		for _, d := range s.Dates {
			if s.onSomeDay(d.First.noon(), d.Last.noon()) {
				return nil
			}
		}
		return errNever
	}
	if s.From != 0 {
		begin = s.noon(s.From).AddDate(0, 0, -1)
	} else if s.Until != 0 {
		begin = s.noon(s.Until).AddDate(0, 0, -searchedDays)
	}
	if !s.onSomeDay(begin, begin.AddDate(0, 0, searchedDays)) {
		return errNever
	}
	return nil
}

// noon returns the middle of the day that the zone has at an instant, as UTC has it.
func (s *Schedule) noon(at int64) time.Time {
	return dateAt(time.Unix(0, at).In(s.Zone)).noon()
}

func (d Date) noon() time.Time { return time.Date(d.Year, d.Month, d.Day, 12, 0, 0, 0, time.UTC) }

// onSomeDay reports whether hours may begin on a day between two, within From and Until.
func (s *Schedule) onSomeDay(first, last time.Time) bool {
	if s.From != 0 {
		from := s.noon(s.From)
		if s.pastMidnight() {
			from = from.AddDate(0, 0, -1) // its hours may reach into the first day
		}
		if from.After(first) {
			first = from
		}
	}
	if s.Until != 0 {
		if until := s.noon(s.Until - 1); until.Before(last) {
			last = until
		}
	}
	for range searchedDays {
		if first.After(last) {
			return false
		}
		if s.begins(first) {
			return true
		}
		first = first.AddDate(0, 0, 1)
	}
	return false
}

// NeverTogether reports whether no instant can meet both schedules, as far as that is seen
// by one field alone: bounds that do not meet, or days and hours of one zone that do not.
func NeverTogether(a, b *Schedule) bool {
	if a.Until != 0 && b.From >= a.Until || b.Until != 0 && a.From >= b.Until {
		return true
	}
	if a.Zone.String() != b.Zone.String() {
		return false
	}
	return !a.week().meets(b.week()) || !meet(a.yearDays(), b.yearDays())
}

// A week has a bit for each minute, from Sunday on.
type week [7*dayMinutes/64 + 1]uint64

// add sets the minutes from begin to end, which may be in the next week.
func (w *week) add(begin, end int) {
	for m := begin; m < end; m++ {
		at := m % (7 * dayMinutes)
		w[at/64] |= 1 << (at % 64)
	}
}

func (w *week) meets(o *week) bool {
	for i := range w {
		if w[i]&o[i] != 0 {
			return true
		}
	}
	return false
}

// week returns the minutes of a week at which the schedule may be on.
func (s *Schedule) week() *week {
	var w week
	hours := s.Hours
	if len(hours) == 0 {
		hours = []Hours{{0, dayMinutes}}
	}
	for day := range 7 {
		if s.Days != 0 && s.Days&(1<<day) == 0 {
			continue
		}
		for _, h := range hours {
			end := h.End
			if end <= h.Begin {
				end += dayMinutes
			}
			w.add(day*dayMinutes+h.Begin, day*dayMinutes+end)
		}
	}
	return &w
}

// yearDays returns the dates on which the schedule may be on, with the day after each if
// hours go past midnight.
func (s *Schedule) yearDays() []Dates {
	if !s.pastMidnight() {
		return s.Dates
	}
	dates := slices.Clone(s.Dates)
	for i := range dates {
		d := &dates[i]
		last := d.Last
		if last.Year == 0 {
			last.Year = 2001 // has 365 days, so that a range to February 28 reaches March 1
		}
		last = dateAt(last.noon().AddDate(0, 0, 1))
		if d.Last.Year == 0 {
			last.Year = 0
		}
		if last != d.First { // else the range is the whole year
			d.Last = last
		}
	}
	return dates
}

// meet reports whether two sets of dates have a day in common; none is every day.
func meet(a, b []Dates) bool {
	if len(a) == 0 || len(b) == 0 {
		return true
	}
	for i := range a {
		for j := range b {
			if a[i].meets(&b[j]) {
				return true
			}
		}
	}
	return false
}

// meets reports whether two ranges have a day in common. One of a certain year is compared
// with a yearly one as if it were yearly, if it is shorter than a year.
func (d *Dates) meets(o *Dates) bool {
	a, b := *d, *o
	if (a.First.Year == 0) != (b.First.Year == 0) {
		for _, r := range []*Dates{&a, &b} {
			if r.First.Year != 0 && r.Last.noon().Sub(r.First.noon()) >= 365*24*time.Hour {
				return true
			}
			r.First.Year, r.Last.Year = 0, 0
		}
	}
	return a.holds(b.First) || b.holds(a.First)
}

// pastMidnight reports whether hours may end on the day after they begin.
func (s *Schedule) pastMidnight() bool {
	return slices.ContainsFunc(s.Hours, func(h Hours) bool { return h.End <= h.Begin })
}
