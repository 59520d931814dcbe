package document_test

import (
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

// Limit.Override, which goes through the parser of documents, is the slow twin of Overrides.Apply.
func TestOverridesAgreeWithTheParser(t *testing.T) {
	changes := []map[string]string{{"rate": "7/s", "burst": "3"}, {"rate": "0/s", "burst": "3"}, {"permits": "2", "ttl": "1s"}}
	for _, field := range []string{"rate", "burst", "max_wait", "permits", "ttl", "block", "zone"} {
		for _, text := range []string{
			"0", "5", "+5", "-1", "-0", "05", "08", "1_000", "20000", "9999999999999999", "1.5", "x", "null", "0s", "-1s", "1us", "2m", "400d",
			"0/s", "9/s", "9/1h", "9/hour", "9/day", "9/week", "9/month", "9/year", "1_000_000/d", "1/400d",
		} {
			changes = append(changes, map[string]string{field: text})
		}
	}
	for _, limit := range []string{
		"token_bucket, rate: 10/s", "token_bucket, rate: 0/s", "token_bucket, rate: 10/s, burst: 4, block: 1m",
		"leaky_bucket, rate: 10/s", "leaky_bucket, rate: 10/s, burst: 20, max_wait: 1s, cost: 2",
		"fixed_window, rate: 10/1h", "fixed_window, rate: 10/day", "fixed_window, rate: 10/day, zone: Asia/Tokyo",
		"fixed_window, rate: 10/month, anchor: {day: 5}", "fixed_window, rate: 10/month, anchor: {day: 1}",
		`fixed_window, rate: 10/day, anchor: {hour: "03:00"}`, "sliding_window, rate: 10/m",
		"sliding_log, rate: 10/m, cost: {attribute: n}", "concurrency, permits: 3",
	} {
		d, err := document.Parse("", []byte("domain: d\npolicies: [{name: p, key: [], limits: [{algorithm: "+limit+"}]}]\n"))
		if err != nil {
			t.Fatal(err)
		}
		l := &d.Policies[0].Limits[0]
		for _, fields := range changes {
			overrides := document.ReadOverrides(fields)
			got, ok := overrides.Apply(l)
			slow, err := l.Override(fields)
			want := slow.Numbers
			if got.ZoneName() == want.ZoneName() {
				got.Zone = want.Zone
			}
			if ok != (err == nil) || ok && got != want {
				t.Errorf("%s with %v: %+v, %v; want %+v, %v", limit, fields, got, ok, want, err)
			}
		}
	}
}
