package dashboard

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
		{amount(20_000_000, "microusd"), "$20.00"},
		{amount(2_000_000_000, "MicroUSD"), "$2,000.00"},
		{amount(4500, "microusd"), "$0.0045"},
		{amount(-150, "eur_cents"), "-€1.50"},
		{amount(0, "usd"), "$0.00"},
		{amount(-1500, "jpy"), "-¥1,500"},
		{exact(" a b  "), `\x20a b\x20\x20`},
		{amount(1200, "tokens"), "1,200 tokens"},
		{amount(3, "neurons"), "3 neurons"},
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

func TestParseAmount(t *testing.T) {
	const refused = -1
	for _, c := range []struct {
		text, unit string
		want       int64
	}{
		{"$2.50", "microusd", 2_500_000}, {"0.07", "usd_cents", 7}, {"1_000", "tokens", 1000}, {"999999.99", "microusd", 999_999_990_000},
		{"1,50", "microusd", refused}, {"1.5", "tokens", refused}, {"-1", "", refused}, {"NaN", "", refused}, {"1e30", "", refused},
		{"", "", refused}, {"€5", "microusd", refused},
	} {
		got, err := parseAmount(c.text, c.unit)
		if err != nil {
			got = refused
		}
		if got != c.want {
			t.Errorf("parseAmount(%q, %q) = %d, %v, want %d", c.text, c.unit, got, err, c.want)
		}
	}
}
