package terms

import (
	"slices"
	"time"
)

// LongestDay is how long a date can last in a time zone.
const LongestDay = 25 * time.Hour

// An End is a time at which a client's tier or record ends. The zero End says that the client has had one, and has none now.
type End struct {
	At time.Time `json:"at,omitzero"`
	// Since is when the end was set. It stays if the end moves by less than a day.
	Since time.Time `json:"since,omitzero"`
}

// Ends returns the ends that a history has recorded, or nil.
func (h History) Ends() []End {
	for i := range h {
		if h[i].Ends != nil {
			return h[i].Ends
		}
	}
	return nil
}

// WithEnds returns the history with other ends. h must not be empty.
func (h History) WithEnds(ends []End) History {
	h = slices.Clone(h)
	for i := range h {
		h[i].Ends = nil
	}
	h[len(h)-1].Ends = ends
	return h
}

// NextEnds returns the ends of a record that is written at now, and ends at some times. It returns nil if the client has
// never had one.
func NextEnds(before []End, times []time.Time, now time.Time) (ends []End) {
	for _, at := range times {
		end := End{At: at, Since: now}
		for _, old := range before {
			moved := old.At.After(now) && old.At.Sub(at).Abs() < LongestDay
			if moved || old.At.Equal(at) {
				end.Since = old.Since
			}
		}
		ends = append(ends, end)
	}
	if ends == nil && before != nil {
		return []End{{}}
	}
	return ends
}

// WindowAt returns the period in which a quota counts the hits of a time. It differs from the billing period if a
// subscription ends during the first day of a period, and that was known before the day began. The window of the previous
// period then lasts until that end, so that the last hours of a subscription get no new allowance.
func (c Calendar) WindowAt(t time.Time) Period {
	window, ends := c.At(t), c.Own.Ends()
	if ends == nil {
		return window
	}
	if end := endOnFirstDay(&window, ends); t.Before(end) {
		window = c.At(window.Start.Add(-time.Nanosecond))
		window.End = end
	} else {
		next := c.At(window.End)
		window.End = later(window.End, endOnFirstDay(&next, ends))
	}
	// If an end is cancelled, a bucket still has the longer window. It must be able to tell that a new one has begun.
	window.Irregular = true
	return window
}

// endOnFirstDay returns the latest of some ends that postpones the window of a period, or the zero time.
func endOnFirstDay(p *Period, ends []End) (latest time.Time) {
	if begunByStart := p.tag == p.subscription; begunByStart {
		return latest
	}
	for _, e := range ends {
		if e.Since.Before(p.Start) && e.At.After(p.Start) && DateOf(e.At, p.Zone) == p.Began {
			latest = later(latest, e.At)
		}
	}
	return latest
}
