package httpverdict

import (
	"maps"
	"testing"
	"time"
)

func TestAdviceOnRetries(t *testing.T) {
	quota := func(wait time.Duration) Limit { return Limit{Algorithm: "fixed_window", Most: 1, RetryAfter: wait} }
	permit := Limit{Algorithm: "concurrency", Most: 1, RetryAfter: time.Minute}
	for i, row := range []struct {
		v            Verdict
		after, retry string
	}{
		{Verdict{Allowed: true}, "", ""},
		{Verdict{Unavailable: true}, "1", ""},
		{Verdict{}, "", "false"},
		{Verdict{Response: &Response{Headers: map[string]string{"x-should-retry": "true"}}}, "", ""},
		{Verdict{Limits: []Limit{quota(120 * time.Second)}}, "120", ""},
		{Verdict{Limits: []Limit{quota(121 * time.Second)}}, "121", "false"},
		{Verdict{Limits: []Limit{quota(Never)}}, "", "false"},
		{Verdict{Limits: []Limit{permit}}, "60", ""},
		{Verdict{Limits: []Limit{permit}, ReleasesPermits: true}, "2", ""},
		{Verdict{Limits: []Limit{permit, quota(30 * time.Second)}, ReleasesPermits: true}, "30", ""},
	} {
		if got := maps.Collect(row.v.Fields(Options{})); got["Retry-After"] != row.after || got["X-Should-Retry"] != row.retry {
			t.Errorf("row %d: got %v, want Retry-After %q and X-Should-Retry %q", i, got, row.after, row.retry)
		}
	}
}
