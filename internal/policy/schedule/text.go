package schedule

import (
	"fmt"
	"strings"
	"time"
)

// String returns the schedule in one line, as "days Mon-Fri hours 22:00-06:00 zone UTC".
// Equal schedules have equal texts.
func (s *Schedule) String() string {
	var b []string
	if s.Days != 0 {
		b = append(b, "days "+s.Days.String())
	}
	for i, h := range s.Hours {
		if i == 0 {
			b = append(b, "hours")
		}
		b = append(b, fmt.Sprintf("%02d:%02d-%02d:%02d", h.Begin/60, h.Begin%60, h.End/60, h.End%60))
	}
	for i, d := range s.Dates {
		if i == 0 {
			b = append(b, "dates")
		}
		text := d.First.String()
		if d.Last != d.First {
			text += ".." + d.Last.String()
		}
		b = append(b, text)
	}
	b = append(b, "zone "+s.Zone.String())
	for _, bound := range []struct {
		name string
		at   int64
	}{{"from", s.From}, {"until", s.Until}} {
		if bound.at != 0 {
			b = append(b, bound.name+" "+time.Unix(0, bound.at).In(s.Zone).Format(time.RFC3339))
		}
	}
	return strings.Join(b, " ")
}

// String returns the date as documents write it.
func (d Date) String() string {
	if d.Year == 0 {
		return fmt.Sprintf("%02d-%02d", int(d.Month), d.Day)
	}
	return fmt.Sprintf("%04d-%02d-%02d", d.Year, int(d.Month), d.Day)
}

// String returns the days as documents write them, from Monday on: "Mon-Fri,Sun".
func (d Days) String() string {
	var b strings.Builder
	for i := 0; i < 7; i++ {
		first := i
		for i < 7 && d&(1<<((i+1)%7)) != 0 {
			i++
		}
		if i == first {
			continue
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		b.WriteString(dayNames[(first+1)%7])
		if i > first+1 {
			b.WriteString("-" + dayNames[i%7])
		}
	}
	return b.String()
}
