package terms

import (
	"maps"
	"slices"
	"time"
)

// MaxHistory is how many entries a History keeps.
const MaxHistory = 256

// RecentStart is how long ago the start of a subscription may be for it to begin a period. An older one comes from a
// file of records, or from a request that was delayed for too long.
const RecentStart = 7 * 24 * time.Hour

// A Transition says how the terms that follow an entry take effect in the calendar.
type Transition string

// The transitions. They are stored.
const (
	// Move keeps the beginning of the open period, which then ends before the new day.
	Move Transition = ""
	// Adopt is the transition to a client's first record. Its day also divides the open period, if that has passed the day.
	// A record that has expired under release v0.5.0 adopts the usual month in the same way.
	Adopt Transition = "adopt"
	// Begin ends the open period at once, and begins one with a new allowance.
	Begin Transition = "begin"
	// Leave is the transition to having no record. The open period ends as it would have.
	Leave Transition = "leave"
	// MoveOnDate is a Move of which only the date is known, as in [Moves].
	MoveOnDate Transition = "move_on_date"
)

// An Entry is the terms that were in force from the end of the entry before it.
type Entry struct {
	// Until is zero in the entry that has no end yet.
	Until  time.Time         `json:"until,omitzero"`
	Then   Transition        `json:"then,omitempty"`
	Tier   string            `json:"tier,omitempty"`
	Month  Month             `json:"month,omitzero"`
	Labels map[string]string `json:"labels,omitempty"`
	// Absent is set if there was no record, or no such limit.
	Absent bool `json:"absent,omitempty"`
	// Ends are those of the client's present record. At most one entry of a history has them. Release v0.6.0 ignores them.
	Ends []End `json:"ends,omitempty"`
}

func (e *Entry) sameButLabels(other *Entry) bool {
	return e.Tier == other.Tier && e.Month == other.Month && e.Absent == other.Absent
}

// SamePlan reports whether policies see the same client in two entries.
func (e *Entry) SamePlan(other *Entry) bool {
	return e.Tier == other.Tier && maps.Equal(e.Labels, other.Labels)
}

// A History is entries in the order of time. The first one reaches back without end. A History is never changed in place.
type History []Entry

// Append returns the history with a further entry. It leaves out an entry that ends before the history does, and joins
// one that only prolongs the last entry.
func (h History) Append(e Entry) History {
	if len(h) == 0 {
		return History{e}
	}
	last := &h[len(h)-1]
	if !e.Until.IsZero() && e.Until.Before(last.Until) {
		return h
	}
	if last.Then == Move && last.sameButLabels(&e) && maps.Equal(last.Labels, e.Labels) {
		if e.Ends == nil {
			e.Ends = last.Ends
		}
		h = h[:len(h)-1]
	}
	return append(slices.Clip(h), e)
}

// At returns the entry that is in force at a time. h must not be empty.
func (h History) At(t time.Time) *Entry {
	for i := range h {
		if h[i].Until.After(t) {
			return &h[i]
		}
	}
	return &h[len(h)-1]
}

// Before returns the entries up to a time, the last of which ends then with a transition. h must not be empty.
func (h History) Before(at time.Time, then Transition) History {
	n := slices.IndexFunc(h, func(e Entry) bool { return e.Until.IsZero() || e.Until.After(at) })
	if n < 0 {
		n = len(h) - 1
	}
	last := h[n]
	last.Until, last.Then = at, then
	return append(slices.Clip(h[:n]), last)
}

// Since returns the history without the entries that ended before a time, and with at most [MaxHistory] entries. If there
// are more, it first drops the shortest of those that differ from the next one only in their labels.
func (h History) Since(oldest time.Time) History {
	for len(h) > 0 && !h[0].Until.IsZero() && h[0].Until.Before(oldest) {
		h = h[1:]
	}
	for len(h) > MaxHistory {
		drop, shortest := 0, time.Duration(1<<63-1)
		for i := 1; i < len(h)-1; i++ {
			length := h[i].Until.Sub(h[i-1].Until)
			if h[i].Then == Move && h[i].sameButLabels(&h[i+1]) && length < shortest {
				drop, shortest = i, length
			}
		}
		h = slices.Concat(h[:drop], h[drop+1:])
	}
	return h
}

// ChangesCalendar reports whether the periods or the windows of a history may differ from those of its last month alone.
func (h History) ChangesCalendar() bool {
	for i := 1; i < len(h); i++ {
		if h[i-1].Then == Begin || h[i-1].Month != h[i].Month {
			return true
		}
	}
	return h.Ends() != nil
}

// A TierSpan is a tier with the times between which a client had it.
type TierSpan struct {
	Tier        string
	From, Until time.Time
}

// labelsOutlast is for how long after its removal the labels of a record still name its client in new periods. The
// last settlement of the record's time can come that late.
const labelsOutlast = 36 * 24 * time.Hour

// During returns the tiers that a client had between two times, and the last record of that time, which is the zero
// Entry if it had none. A record that was removed shortly before lends its labels.
func (h History) During(from, until time.Time) (tiers []TierSpan, last Entry) {
	var began time.Time
	for _, e := range h {
		span := TierSpan{Tier: e.Tier, From: later(began, from), Until: until}
		if !e.Until.IsZero() && e.Until.Before(until) {
			span.Until = e.Until
		}
		began = e.Until
		inside := span.From.Before(span.Until)
		switch {
		case inside && !e.Absent:
			last = e
		case e.Then == Leave && !e.Until.After(from) && from.Sub(e.Until) < labelsOutlast:
			last = Entry{Labels: e.Labels}
		}
		switch n := len(tiers); {
		case !inside:
		case n > 0 && tiers[n-1].Tier == e.Tier:
			tiers[n-1].Until = span.Until
		default:
			tiers = append(tiers, span)
		}
		if e.Until.IsZero() || !e.Until.Before(until) {
			break
		}
	}
	return tiers, last
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Moves has the dates on which the day of a client's month was moved, each with the day that it had until then.
type Moves map[string]int

// earliestZone is how long before UTC a date can begin.
const earliestZone = 14 * time.Hour

// History returns the moves as the past of a record that has the terms of an entry.
func (m Moves) History(terms Entry) (h History) {
	for _, text := range slices.Sorted(maps.Keys(m)) {
		date, _ := time.Parse(time.DateOnly, text) // the record is valid
		terms.Until, terms.Then, terms.Month.Day = date.Add(-earliestZone), MoveOnDate, m[text]
		h = append(h, terms)
	}
	return h
}
