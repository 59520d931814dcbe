package schedule

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

var dayNames = [...]string{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"}

// ParseDays reads one day of the week or a range of them, as "Mon" or "Fri-Mon".
func ParseDays(s string) (Days, error) {
	first, last, ranged := strings.Cut(s, "-")
	from, ok := dayNamed(first)
	to := from
	if ranged {
		var last1 bool
		to, last1 = dayNamed(last)
		ok = ok && last1
	}
	if !ok {
		return 0, fmt.Errorf("%.32q is not a day: write Mon, Tue, Wed, Thu, Fri, Sat or Sun, or a range, as Mon-Fri", s)
	}
	var d Days
	for at := from; ; at = (at + 1) % 7 {
		d |= 1 << at
		if at == to {
			return d, nil
		}
	}
}

func dayNamed(s string) (int, bool) {
	for i, name := range dayNames {
		if strings.EqualFold(s, name) {
			return i, true
		}
	}
	return 0, false
}

// ParseHours reads a time of day, as "09:00-17:30", "22:00-06:00" or "12:00-24:00".
func ParseHours(s string) (Hours, error) {
	first, last, _ := strings.Cut(s, "-")
	begin, ok1 := minuteOf(first)
	end, ok2 := minuteOf(last)
	switch {
	case !ok1 || !ok2 || begin == dayMinutes:
		return Hours{}, fmt.Errorf("%.32q is not a range of hours: write it as 09:00-17:30, from 00:00 to 24:00", s)
	case begin == end:
		return Hours{}, fmt.Errorf("%q has no length: the whole day is 00:00-24:00", s)
	}
	if end == 0 {
		end = dayMinutes
	}
	return Hours{begin, end}, nil
}

// minuteOf reads "HH:MM".
func minuteOf(s string) (int, bool) {
	if len(s) != 5 || s[2] != ':' {
		return 0, false
	}
	for _, i := range []int{0, 1, 3, 4} {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
	}
	hour, minute := int(s[0]-'0')*10+int(s[1]-'0'), int(s[3]-'0')*10+int(s[4]-'0')
	at := hour*60 + minute
	return at, minute < 60 && at <= dayMinutes
}

// ParseDates reads a date or a range of them, yearly without a year: "11-27",
// "12-24..01-06", "2027-04-05".
func ParseDates(s string) (Dates, error) {
	first, last, ranged := strings.Cut(s, "..")
	from, ok := dateOf(first)
	to := from
	if ranged {
		var ok2 bool
		to, ok2 = dateOf(last)
		ok = ok && ok2
	}
	switch {
	case !ok:
		return Dates{}, fmt.Errorf("%.32q is not a date of the calendar: write 12-24 for every year, 2027-12-24 for one, or a range, as 12-24..12-26", s)
	case (from.Year == 0) != (to.Year == 0):
		return Dates{}, fmt.Errorf("%q has one year: give both dates one, or none", s)
	case from.Year != 0 && to.before(from):
		return Dates{}, fmt.Errorf("%q ends before it begins", s)
	}
	return Dates{from, to}, nil
}

func dateOf(s string) (Date, bool) {
	if t, err := time.Parse(time.DateOnly, s); err == nil && t.Year() > 0 {
		return Date{t.Year(), t.Month(), t.Day()}, true
	}
	t, err := time.Parse(time.DateOnly, "2000-"+s) // a leap year: 02-29 is a date
	return Date{0, t.Month(), t.Day()}, err == nil
}

// ParseInstant reads a time as RFC 3339 has it, or a date, which begins at midnight of a
// zone. The result is in nanoseconds since the Unix epoch.
func ParseInstant(s string, zone *time.Location) (int64, error) {
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		if t, err = time.ParseInLocation(time.DateOnly, s, zone); err != nil {
			return 0, fmt.Errorf("%.40q is not a time: write a date, as 2027-03-01, or an instant, as 2027-03-01T08:00:00Z", s)
		}
	}
	if t.Year() < 1971 || t.Year() > 2261 {
		return 0, errors.New("the year is not in 1971 to 2261")
	}
	return t.UnixNano(), nil
}
