package schedule

import (
	"math"
	"time"
)

// Next returns an instant after now up to which [Schedule.On] stays as it is at now, or [math.MaxInt64] if it
// never changes. On need not change at that instant. Next does not allocate.
func (s *Schedule) Next(now int64) int64 {
	next := int64(math.MaxInt64)
	switch {
	case s.Until != 0 && now >= s.Until:
		return next
	case s.From != 0 && now < s.From:
		return s.From
	case s.Until != 0:
		next = s.Until
	}
	if s.Days == 0 && len(s.Hours) == 0 && len(s.Dates) == 0 {
		return next
	}
	t := time.Unix(0, now).In(s.Zone)
	hour, minute, second := t.Clock()
	at := hour*60 + minute
	until := func(mark int) int { return (mark-at+dayMinutes-1)%dayMinutes + 1 } // 1 to dayMinutes
	minutes := until(0)
	for _, h := range s.Hours {
		minutes = min(minutes, until(h.Begin), until(h.End))
	}
	mark := t.Add(time.Duration(minutes*60-second)*time.Second - time.Duration(t.Nanosecond()))
	if _, jump := t.ZoneBounds(); jump.After(t) && jump.Before(mark) {
		mark = jump // the clock of the zone is set
	}
	return min(next, mark.UnixNano())
}
