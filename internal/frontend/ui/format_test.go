package ui

import (
	"math"
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	now := time.Date(2027, 1, 31, 13, 0, 0, 0, time.FixedZone("", 3600))
	for i, c := range []struct{ got, want string }{
		{count(1234567), "1,234,567"},
		{count(math.MaxUint64), "9,223,372,036,854,775,807"},
		{percent(0, 0), "0%"},
		{percent(1, 1e6), "<0.1%"},
		{percent(1, 3), "33.3%"},
		{percent(999_999, 1e6), ">99.9%"},
		{percent(5, 5), "100%"},
		{width(0, 0), "0.0"},
		{width(3, 2), "100.0"},
		{ago(now, now.Add(-time.Second)), "now"},
		{until(now, now.Add(300*time.Millisecond)), "in 1 s"},
		{until(now, now), "now"},
		{ago(now, now.Add(-119*time.Second)), "119 s ago"},
		{ago(now, now.Add(time.Hour)), "in 60 min"},
		{ago(now, now.Add(-47*time.Hour)), "47 h ago"},
		{ago(now, now.Add(-48*time.Hour)), "2 days ago"},
		{stamp(now), "2027-01-31 12:00:00 UTC"},
		{sentence("there is none"), "There is none."},
		{sentence("It ends."), "It ends."},
		{sentence("did you mean rate?"), "Did you mean rate?"},
		{sentence(""), ""},
		{policyPath("*", "a/b?"), "/ui/policies/%2A/a%2Fb%3F"},
		{keyQuery(map[string]string{"b": "x&y=\n", "a": " +"}), "&key.a=+%2B&key.b=x%26y%3D%0A"},
	} {
		if c.got != c.want {
			t.Errorf("row %d: %q, want %q", i, c.got, c.want)
		}
	}
}
