package records_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
)

// The client's month begins on the 17th, and that of the policy on the 1st.
func TestARecordThatHasExpiredUnderAnOlderReleaseAdoptsTheUsualMonth(t *testing.T) {
	date := func(text string) time.Time {
		at, _ := time.Parse(time.DateOnly, text)
		return at
	}
	own := []string{"01-17..02-16", "02-17..03-16", "03-17..03-31"}
	divided := []string{"01-17..02-16", "02-17..02-28 overlap", "03-01..03-31"}
	for _, tt := range []struct {
		expires, removed, today string
		want                    []string
	}{
		{"2031-03-10T00:00:00Z", "", "2031-03-05", own},
		{"2031-03-10T00:00:00Z", "", "2031-03-11", divided},
		{"2031-03-17T00:00:00Z", "", "2031-03-18", divided},
		{"2031-02-20T00:00:00Z", "", "2031-02-25", []string{"01-17..02-16", "02-17..02-28", "03-01..03-31"}},
		{"2031-02-17T01:00:00Z", "", "2031-02-25", []string{"01-17..02-16 overlap", "02-17..02-28", "03-01..03-31"}},
		{"2031-03-10T00:00:00Z", "2031-03-05", "2031-03-11", own}, // only a later release keeps a removed record
		{"2031-03-10T00:00:00Z", "2031-03-12", "2031-03-13", divided},
	} {
		c, err := records.ParseClient([]byte(`{"domain":"api","id":"acme","month":{"day":17},"expires":"` + tt.expires + `"}`))
		if err != nil {
			t.Fatal(err)
		}
		if tt.removed != "" {
			c = c.Removed(date(tt.removed))
		}
		calendar := terms.Calendar{Own: c.HistoryAt(date(tt.today).UnixNano()), Usual: terms.History{{}}}
		// v0.5.0 may have moved the count into the policy's window, which can begin before the period does.
		adopted := c.PredatesHistory() && c.Expired(date(tt.today).UnixNano())
		if adopted && !calendar.At(*c.Expires).Inherits {
			t.Errorf("%+v: the quota forgets what was used before the upgrade", tt)
		}
		var got []string
		for p := range calendar.Periods(date("2031-01-20")) {
			text := terms.Format(p.Began)[5:] + ".." + terms.Format(p.Last)[5:]
			if calendar.MayOverlap(&p) {
				text += " overlap"
			}
			if got = append(got, text); len(got) == len(tt.want) {
				break
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
