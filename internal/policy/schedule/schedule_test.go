package schedule

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
)

func zone(t testing.TB, name string) *time.Location {
	t.Helper()
	z, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

// parsed makes a schedule of texts, lists divided by blanks.
func parsed(t testing.TB, z *time.Location, days, hours, dates, from, until string) *Schedule {
	t.Helper()
	s := &Schedule{Zone: z}
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	for d := range strings.FieldsSeq(days) {
		one, err := ParseDays(d)
		check(err)
		s.Days |= one
	}
	for h := range strings.FieldsSeq(hours) {
		one, err := ParseHours(h)
		check(err)
		s.Hours = append(s.Hours, one)
	}
	for d := range strings.FieldsSeq(dates) {
		one, err := ParseDates(d)
		check(err)
		s.Dates = append(s.Dates, one)
	}
	var err error
	if from != "" {
		s.From, err = ParseInstant(from, z)
		check(err)
	}
	if until != "" {
		s.Until, err = ParseInstant(until, z)
		check(err)
	}
	return s
}

func TestOn(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	for _, tt := range []struct {
		days, hours, dates, from, until string
		at                              string
		want                            bool
	}{
		{"Mon-Fri", "", "", "", "", "2026-12-25T12:00:00+01:00", true}, // a Friday
		{"Mon-Fri", "", "", "", "", "2026-12-26T12:00:00+01:00", false},
		{"Sat-Mon", "", "", "", "", "2026-12-27T12:00:00+01:00", true},
		{"Mon-Fri", "22:00-06:00", "", "", "", "2026-12-26T05:59:59+01:00", true}, // Friday's night
		{"Mon-Fri", "22:00-06:00", "", "", "", "2026-12-26T06:00:00+01:00", false},
		{"Mon-Fri", "22:00-06:00", "", "", "", "2026-12-28T05:00:00+01:00", false}, // Sunday's night
		{"Mon-Fri", "22:00-06:00", "", "", "", "2026-12-28T22:00:00+01:00", true},
		{"", "08:00-12:00 13:00-24:00", "", "", "", "2026-12-28T12:30:00+01:00", false},
		{"", "08:00-12:00 13:00-24:00", "", "", "", "2026-12-28T23:59:59+01:00", true},
		{"", "", "11-27 12-24..12-26 2027-04-05", "", "", "2031-12-26T23:59:59+01:00", true},
		{"", "", "11-27 12-24..12-26 2027-04-05", "", "", "2028-04-05T12:00:00+02:00", false},
		{"", "", "12-30..01-02", "", "", "2027-01-02T23:00:00+01:00", true},
		{"", "", "12-30..01-02", "", "", "2027-01-03T00:00:00+01:00", false},
		{"", "22:00-02:00", "12-31", "", "", "2027-01-01T01:00:00+01:00", true},
		{"", "", "", "2026-12-01", "2027-03-01T00:00:00Z", "2026-11-30T23:30:00Z", true}, // midnight in Berlin
		{"", "", "", "2026-12-01", "2027-03-01T00:00:00Z", "2026-11-30T22:30:00Z", false},
		{"", "", "", "2026-12-01", "2027-03-01T00:00:00Z", "2027-03-01T00:00:00Z", false},
		// The clock jumps from 02:00 to 03:00, and in October from 03:00 back to 02:00.
		{"", "02:30-04:00", "", "", "", "2027-03-28T01:00:00Z", true},
		{"", "02:30-04:00", "", "", "", "2027-03-28T00:59:59Z", false},
		{"", "02:30-03:00", "", "", "", "2026-10-25T00:30:00Z", true},
		{"", "02:30-03:00", "", "", "", "2026-10-25T01:10:00Z", false},
		{"", "02:30-03:00", "", "", "", "2026-10-25T01:30:00Z", true},
	} {
		s := parsed(t, berlin, tt.days, tt.hours, tt.dates, tt.from, tt.until)
		at, err := time.Parse(time.RFC3339, tt.at)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.On(at.UnixNano()); got != tt.want {
			t.Errorf("%s at %s: %v, want %v", s, tt.at, got, tt.want)
		}
	}
}

func TestCheck(t *testing.T) {
	for _, tt := range []struct {
		days, dates, from, until string
		ok                       bool
	}{
		{"Mon", "02-29", "", "", true},
		{"Mon", "2027-04-05", "", "", true},
		{"Tue", "2027-04-05", "", "", false},
		{"", "2027-04-05", "2027-04-07", "", false},
		{"", "12-24", "2027-01-01", "2027-12-01", false},
		{"", "12-24", "2027-01-01", "2027-12-25", true},
		{"Sun", "", "2027-01-04", "2027-01-05", false}, // a Monday
		{"Sat", "", "2027-01-04", "2027-01-05", false},
		{"", "", "2027-01-04", "2027-01-04", false},
	} {
		s := parsed(t, time.UTC, tt.days, "", tt.dates, tt.from, tt.until)
		if err := s.Check(); !errtest.ContainsIf(!tt.ok, err, "is never on") {
			t.Errorf("%s: %v, want valid %v", s, err, tt.ok)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, s := range []string{"", "Mo", "Mon-", "Mon-Fri-Sun", "monday"} {
		if d, err := ParseDays(s); !errtest.Contains(err, "is not a day") {
			t.Errorf("days %q are %v, or the error is wrong: %v", s, d, err)
		}
	}
	for _, s := range []string{"", "9:00-17:00", "09:00", "09:00-24:01", "24:00-09:00", "09:60-10:00", "09:00-09:00", "09:00-10:00-11:00", "-1:00-10:00"} {
		if h, err := ParseHours(s); !errtest.Contains(err, "is not a range of hours", "has no length") {
			t.Errorf("hours %q are %v, or the error is wrong: %v", s, h, err)
		}
	}
	for _, s := range []string{"", "02-30", "13-01", "2027-02-29", "12-24..", "12-24..2027-01-02", "2027-04-05..2027-04-04", "0000-01-01"} {
		if d, err := ParseDates(s); !errtest.Contains(err, "is not a date", "has one year", "ends before it begins") {
			t.Errorf("dates %q are %v, or the error is wrong: %v", s, d, err)
		}
	}
	for _, s := range []string{"", "2027", "2027-13-01", "2027-03-01T08:00", "1900-01-01", "9999-01-01"} {
		if at, err := ParseInstant(s, time.UTC); !errtest.Contains(err, "is not a time", "the year is not in") {
			t.Errorf("%q is %v, or the error is wrong: %v", s, at, err)
		}
	}
}

// FuzzOn compares schedules with a model that spells the clock of each minute as a text,
// and never claims of two schedules that they do not meet if both are on.
func FuzzOn(f *testing.F) {
	f.Add(uint8(0b0111110), 1320, 360, 0, 0, uint8(3), 100, 60, 4, int64(1_774_000_000), uint8(0))
	f.Add(uint8(0), 150, 240, 357, 3, uint8(65), 0, 1440, 0, int64(1_792_880_000), uint8(1))
	f.Add(uint8(64), 0, 0, 364, 2, uint8(1), 600, 700, 363, int64(1_798_700_000), uint8(2))
	zones := []string{"Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "UTC"}
	f.Fuzz(func(t *testing.T, days uint8, begin, end, first, length int, days2 uint8, begin2, end2, first2 int, from int64, z uint8) {
		loc := zone(t, zones[int(z)%len(zones)])
		a, b := random(loc, days, begin, end, first, length), random(loc, days2, begin2, end2, first2, length)
		at := time.Unix(from%(1<<31), 0).Truncate(time.Minute)
		apart := NeverTogether(a, b)
		for range 3 * dayMinutes {
			on := a.On(at.UnixNano())
			if want := model(a, at); on != want {
				t.Fatalf("%s at %s: %v, want %v", a, at.In(loc), on, want)
			}
			if apart && on && b.On(at.UnixNano()) {
				t.Fatalf("%s and %s are both on at %s", a, b, at.In(loc))
			}
			at = at.Add(time.Minute)
		}
	})
}

// random makes a schedule of numbers.
func random(loc *time.Location, days uint8, begin, end, first, length int) *Schedule {
	mod := func(a, n int) int { return (a%n + n) % n }
	s := &Schedule{Zone: loc, Days: Days(days & 127)}
	if begin, end = mod(begin, dayMinutes), mod(end, dayMinutes)+1; begin != end {
		s.Hours = []Hours{{begin, end}}
	}
	if first = mod(first, 367); first > 0 {
		day := time.Date(2028, 1, first, 12, 0, 0, 0, time.UTC)
		last := day.AddDate(0, 0, mod(length, 300))
		s.Dates = []Dates{{Date{0, day.Month(), day.Day()}, Date{0, last.Month(), last.Day()}}}
	}
	return s
}

// model decides by the words of the documentation.
func model(s *Schedule, at time.Time) bool {
	at = at.In(s.Zone)
	day := func(back int) bool { // whether hours may begin so many days before
		y, m, d := at.Date()
		t := time.Date(y, m, d-back, 12, 0, 0, 0, time.UTC)
		if s.Days != 0 && !strings.Contains(spelled(s.Days), t.Format("Mon")) {
			return false
		}
		if len(s.Dates) == 0 {
			return true
		}
		first, last, today := s.Dates[0].First.String(), s.Dates[0].Last.String(), t.Format("01-02")
		if first <= last {
			return today >= first && today <= last
		}
		return today >= first || today <= last
	}
	if len(s.Hours) == 0 {
		return day(0)
	}
	clock := at.Format("15:04")
	begin := fmt.Sprintf("%02d:%02d", s.Hours[0].Begin/60, s.Hours[0].Begin%60)
	end := fmt.Sprintf("%02d:%02d", s.Hours[0].End/60, s.Hours[0].End%60)
	if begin < end {
		return clock >= begin && clock < end && day(0)
	}
	return clock >= begin && day(0) || clock < end && day(1)
}

func spelled(d Days) (s string) {
	for i, name := range dayNames {
		if d&(1<<i) != 0 {
			s += name
		}
	}
	return s
}

func BenchmarkOn(b *testing.B) {
	s := parsed(b, zone(b, "Europe/Berlin"), "Mon-Fri", "22:00-06:00", "", "2026-12-01", "")
	now := time.Date(2026, 12, 23, 23, 0, 0, 0, time.UTC).UnixNano()
	b.ReportAllocs()
	for b.Loop() {
		if !s.On(now) {
			b.Fatal("off")
		}
	}
}
