package terms

import (
	"testing"
	"time"
)

func TestPeriod(t *testing.T) {
	for _, tt := range []struct {
		calendar   Calendar
		date, want string
	}{
		{Calendar{}, "2027-02-28", "2027-02-01 2027-02-28"},
		{Calendar{Usual: 15}, "2027-02-14", "2027-01-15 2027-02-14"},
		{Calendar{Day: 31, Usual: 15}, "2027-02-27", "2027-01-31 2027-02-27"},
		{Calendar{Day: 31}, "2027-02-28", "2027-02-28 2027-03-30"},
		{Calendar{Day: 30}, "2028-02-28", "2028-01-30 2028-02-28"},
		{Calendar{Day: 29}, "2028-02-29", "2028-02-29 2028-03-28"},
		{Calendar{Day: 5, Moves: Moves{"2027-01-20": 17}}, "2027-01-20", "2027-01-17 2027-02-04"},
		{Calendar{Day: 5, Moves: Moves{"2027-01-20": 17}}, "2027-01-16", "2026-12-17 2027-01-16"},
		{Calendar{Day: 17, Moves: Moves{"2027-01-17": 0}}, "2027-01-17", "2027-01-01 2027-02-16"},
		{Calendar{Day: 22, Moves: Moves{"2027-01-20": 17, "2027-02-06": 5}}, "2027-02-05", "2027-02-05 2027-02-21"},
	} {
		date, _ := time.Parse(time.DateOnly, tt.date)
		first, last := tt.calendar.Period(date)
		if got := first.Format(time.DateOnly) + " " + last.Format(time.DateOnly); got != tt.want {
			t.Errorf("%+v on %s: got %s, want %s", tt.calendar, tt.date, got, tt.want)
		}
	}
}
