package httpverdict_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/httpverdict"
)

func TestDenialsInWords(t *testing.T) {
	const day = 24 * time.Hour
	for want, l := range map[string]httpverdict.Limit{
		"5 a minute is reached: try again in 42 seconds":     {Most: 5, Window: time.Minute, RetryAfter: 42 * time.Second},
		"3 a second is reached: try again in 1 second":       {Most: 1, Window: time.Second / 3, RetryAfter: time.Millisecond},
		"9 in 15 minutes is reached: try again in 3 minutes": {Most: 9, Window: 15 * time.Minute, RetryAfter: 121 * time.Second},
		"7 a month is reached: try again in 3 days":          {Algorithm: "fixed_window", Most: 7, Window: 31*day + time.Hour, RetryAfter: 242369 * time.Second},
		"2 at once is reached":                               {Algorithm: "concurrency", Most: 2},
	} {
		v := httpverdict.Verdict{Limits: []httpverdict.Limit{l}}
		if got := string(v.Problem(429)); !strings.Contains(got, "the limit of "+want) {
			t.Errorf("%+v: got %s, want %q", l, got, want)
		}
	}
}
