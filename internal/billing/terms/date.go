package terms

import "time"

// A Date is a day of the calendar, counted from 1970-01-01.
type Date = int32

const secondsPerDay = 24 * 60 * 60

// DateOf returns the date of a time in a zone.
func DateOf(t time.Time, zone *time.Location) Date {
	_, offset := t.In(zone).Zone()
	return Date((t.Unix() + int64(offset)) / secondsPerDay)
}

// Midnight returns the first moment of a date in a zone, also if the clock skips or repeats that hour.
func Midnight(date Date, zone *time.Location) time.Time {
	const step = 30 * time.Minute
	t := time.Date(1970, 1, 1+int(date), 0, 0, 0, 0, zone)
	for DateOf(t, zone) < date {
		t = t.Add(step)
	}
	for DateOf(t.Add(-step), zone) >= date {
		t = t.Add(-step)
	}
	return t
}

// Format returns a date as 2027-01-31.
func Format(date Date) string { return inUTC(date).Format(time.DateOnly) }

func inUTC(date Date) time.Time { return time.Unix(int64(date)*secondsPerDay, 0).UTC() }

// dayIn returns a day of the month that lies some months after that of a date. A month that lacks the day gives its last.
func dayIn(date Date, months, day int) Date {
	year, month, _ := inUTC(date).Date()
	last := time.Date(year, month+time.Month(months)+1, 0, 0, 0, 0, 0, time.UTC)
	return DateOf(last, time.UTC) - Date(max(last.Day()-day, 0))
}

// nextDay returns the first date after another on which a month with that day begins.
func nextDay(after Date, day int) Date {
	if same := dayIn(after, 0, day); same > after {
		return same
	}
	return dayIn(after, 1, day)
}

// lastDay returns the last date up to another on which a month with that day began.
func lastDay(upTo Date, day int) Date {
	if same := dayIn(upTo, 0, day); same <= upTo {
		return same
	}
	return dayIn(upTo, -1, day)
}
