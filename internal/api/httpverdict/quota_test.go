package httpverdict_test

import (
	"maps"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/httpverdict"
)

func TestQuotaIsThatOfItsWindow(t *testing.T) {
	for _, row := range []struct {
		most   int64
		window time.Duration
		want   string
	}{
		{10, 10 * time.Millisecond, `"p";q=1000;w=1`}, // 1000/s, burst 10
		{1, 333_333_334, `"p";q=3;w=1`},               // 3/s, burst 1
		{15, 1500 * time.Millisecond, `"p";q=20;w=2`}, // 10/s, burst 15
		{5, 300 * time.Millisecond, `"p";q=16;w=1`},
		{200, 2 * time.Second, `"p";q=200;w=2`},
	} {
		v := httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{
			{Policy: "p", Algorithm: "token_bucket", Allowed: true, Most: row.most, Window: row.window},
		}}
		if got := maps.Collect(v.Fields(httpverdict.Options{}))["RateLimit-Policy"]; got != row.want {
			t.Errorf("%d in %v: %s, want %s", row.most, row.window, got, row.want)
		}
	}
}

func TestTheQuotaOfDraft12LastsForItsWindow(t *testing.T) {
	v := httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{{
		Policy: "day", Algorithm: "token_bucket", Allowed: true,
		Most: 100000, Remaining: 99999, Window: 24 * time.Hour, Reset: 864 * time.Millisecond,
	}}}
	if got, want := maps.Collect(v.Fields(httpverdict.Options{}))["RateLimit"], `"day";r=99999;t=1;a=99999;w=86400`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNamesAreUnique(t *testing.T) {
	v := httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{
		{Policy: "same", Most: 50}, {Policy: "same", Most: 10}, {Policy: "Same", Most: 90},
	}}
	for beside, want := range map[string]string{
		"":           `"same#2";q=50, "same";q=10, "Same#3";q=90`,
		`"SAME";r=1`: `"same#2";q=50, "same#3";q=10, "Same#4";q=90`,
	} {
		if got := maps.Collect(v.Fields(httpverdict.Options{Beside: beside}))["RateLimit-Policy"]; got != want {
			t.Errorf("beside %s: got %s, want %s", beside, got, want)
		}
	}
}
