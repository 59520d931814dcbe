package limit

import "time"

// A Calendar unit is the length of a fixed window that follows the calendar of
// a zone. The zero Calendar is none. The numbers are those of the wire protocol.
type Calendar uint8

// The calendar units.
const (
	Minute Calendar = iota + 1
	Hour
	Day
	Week // from Monday
	Month
	Year
	// Prepaid is the unit of a balance, whose one window does not end.
	Prepaid
)

// prepaidEnd stands for the end of that window. It is in the year 2100.
const prepaidEnd = 4_110_000_000 * int64(time.Second)

var calendarNames = [...]string{"", "minute", "hour", "day", "week", "month", "year", "prepaid"}

// String returns the unit's word, as "month".
func (c Calendar) String() string {
	if int(c) < len(calendarNames) {
		return calendarNames[c]
	}
	return "unknown calendar unit"
}

// maxAnchor is the largest anchor of each unit.
var maxAnchor = [...]int32{Day: 24*60 - 1, Week: 6, Month: 30, Prepaid: 0}

// window returns start and end of the calendar window that holds now. Units from the
// day up begin with the first moment of a local date, or as anchor says: see Limit.Anchor.
// Hours and minutes are those of elapsed time, so an hour that the clock repeats is two
// windows.
func (c Calendar) window(zone *time.Location, anchor int32, now int64) (start, end int64) {
	if c == Prepaid {
		return 1, max(prepaidEnd, now+1) // a start of 0 would be no receipt
	}
	t := time.Unix(0, now).In(zone)
	if c == Minute || c == Hour {
		return c.clockWindow(t, now)
	}
	// The date tells the window but for a few: before the anchor, or if the clock went back
	// over the beginning.
	k := 0
	for start = c.begin(t, k, anchor); now < start; start = c.begin(t, k, anchor) {
		k--
	}
	for end = c.begin(t, k+1, anchor); now >= end; end = c.begin(t, k+1, anchor) {
		start = end
		k++
	}
	return start, end
}

// begin returns when the k-th window after that of a local date begins.
func (c Calendar) begin(date time.Time, k int, anchor int32) int64 {
	y, m, d := date.Date()
	switch c {
	case Day:
		return moment(y, m, d+k, int(anchor), date.Location())
	case Week:
		since := (int(date.Weekday()) + 13 - int(anchor)) % 7 // days since it began
		return moment(y, m, d-since+7*k, 0, date.Location())
	case Month:
		last := time.Date(y, m+time.Month(k)+1, 0, 0, 0, 0, 0, time.UTC).Day()
		return moment(y, m+time.Month(k), min(int(anchor)+1, last), 0, date.Location())
	default:
		return moment(y+k, 1, 1, 0, date.Location())
	}
}

// clockWindow returns the minute or hour by the local clock's minutes, counted in
// elapsed time from now. If the clock jumps within it, the window ends with the jump and
// the next begins.
func (c Calendar) clockWindow(t time.Time, now int64) (start, end int64) {
	into := time.Duration(t.Second())*time.Second + time.Duration(t.Nanosecond())
	length := time.Minute
	if c == Hour {
		into += time.Duration(t.Minute()) * time.Minute
		length = time.Hour
	}
	first, last := t.Add(-into), t.Add(length-into)
	if offset(first) != offset(t) {
		first = jump(first, t)
	}
	if offset(last) != offset(t) {
		last = jump(t, last)
	}
	return first.UnixNano(), last.UnixNano()
}

// moment returns the first moment at which the local clock shows some minutes after the
// midnight that begins a date. If the clock repeats them it is the first of the two, if it
// jumps over them the jump. It looks a day and more to either side, as far as a clock may
// be from UTC or jump; time's ZoneBounds is not asked, for it is wrong at the ends of years
// that no table lists.
func moment(y int, m time.Month, d, minutes int, zone *time.Location) int64 {
	wall := time.Date(y, m, d, 0, minutes, 0, 0, time.UTC) // as the local clock shows it
	before, after := wall.Add(-27*time.Hour).In(zone), wall.Add(27*time.Hour).In(zone)
	for _, o := range [...]time.Duration{offset(before), offset(after)} {
		if t := wall.Add(-o).In(zone); offset(t) == o {
			return t.UnixNano()
		}
	}
	return jump(before, after).UnixNano()
}

// offset returns how far the local clock is ahead of UTC.
func offset(t time.Time) time.Duration {
	_, s := t.Zone()
	return time.Duration(s) * time.Second
}

// jump returns the first whole second by which the local clock has left the offset it
// has at from; at to it has another.
func jump(from, to time.Time) time.Time {
	old := offset(from)
	lo, hi := from.Unix(), to.Unix()+1
	for hi-lo > 1 {
		if mid := lo + (hi-lo)/2; offset(time.Unix(mid, 0).In(from.Location())) == old {
			lo = mid
		} else {
			hi = mid
		}
	}
	return time.Unix(hi, 0).In(from.Location())
}
