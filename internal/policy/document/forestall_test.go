package document_test

import (
	"strings"
	"testing"
)

func TestLimitsThatNeverRefuse(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want string // which never refuses, "" for none
	}{
		{"algorithm: token_bucket, rate: 10/s", "algorithm: token_bucket, rate: 20/s, burst: 30", "b"},
		{"algorithm: token_bucket, rate: 10/s", "algorithm: token_bucket, rate: 5/s, burst: 30", ""},
		{"algorithm: token_bucket, rate: 1/1m", "algorithm: fixed_window, rate: 2000/day", "b"},
		{"algorithm: token_bucket, rate: 100/s", "algorithm: fixed_window, rate: 10_000/day", ""},
		{"algorithm: sliding_log, rate: 5/1m", "algorithm: sliding_log, rate: 301/1h", ""},
		{"algorithm: sliding_log, rate: 5/1m", "algorithm: sliding_log, rate: 305/1h", "b"},
		{"algorithm: fixed_window, rate: 5/day", "algorithm: fixed_window, rate: 5/hour", ""}, // around midnight it does
		{"algorithm: fixed_window, rate: 5/day", "algorithm: fixed_window, rate: 10/hour", "b"},
		{"algorithm: token_bucket, rate: 10/s", "algorithm: token_bucket, rate: 10/s", "b"},
		{"algorithm: token_bucket, rate: 10/s", "algorithm: token_bucket, rate: 20/s, burst: 30, cost: {attribute: tokens}", ""},
		{"algorithm: concurrency, permits: 3", "algorithm: token_bucket, rate: 10/s", ""},
	} {
		d := parse(t, doc("shop", "name: p, limits: [{name: a, "+tt.a+"}, {name: b, "+tt.b+"}]"))
		got := ""
		for _, w := range d.Warnings {
			got += w.Message
		}
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) || tt.want != "" && !strings.HasPrefix(got, `limit "`+tt.want+`" never refuses`) {
			t.Errorf("%s and %s: %q, want %q", tt.a, tt.b, got, tt.want)
		}
	}
}
