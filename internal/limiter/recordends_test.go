package limiter_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
)

func TestRetryAfterEndsWithRecords(t *testing.T) {
	const document = `domain: d
policies:
  - {name: usual, group: g, key: [client], limits: [{name: pace, algorithm: token_bucket, rate: 2/h}]}
  - {name: trial, group: g, match: {client.tier: trial}, key: [client], limits: [{name: pace, algorithm: token_bucket, rate: 1/d}]}
  - {name: listed, group: g, match: {user: {list: slow}}, key: [client], limits: [{name: pace, algorithm: token_bucket, rate: 0/s}]}
`
	in := func(d time.Duration) string { return `"` + time.Unix(0, start).Add(d).UTC().Format(time.RFC3339) + `"` }
	fill := strings.NewReplacer("SOON", in(30*time.Second), "LATER", in(time.Minute))
	const shut, blocks = `"overrides":{"usual":{"pace":{"rate":"0/s","until":SOON}}}`, `"name":"bad","action":"block",`
	for _, c := range []struct {
		name, client, list string
		want               time.Duration
	}{
		{"nothing ends", `"tier":"any"`, "", 30 * time.Minute},
		{"an override of nothing", shut, "", 30 * time.Second},
		{"a tighter override", `"overrides":{"usual":{"pace":{"rate":"1/d","until":SOON}}}`, "", 30 * time.Second},
		{"a looser override", `"overrides":{"usual":{"pace":{"rate":"3/h","until":SOON}}}`, "", 20 * time.Minute},
		{"an override over a limit of nothing", shut + `,"limits":{"usual":{"pace":{"rate":"0/h"}}}`, "", bucket.Never},
		{"a block", `"access":"block","access_until":SOON`, "", 30 * time.Second},
		{"a block without an end", `"access":"block"`, "", 0},
		{"a record that expires", `"access":"block","expires":LATER`, "", time.Minute},
		{"a tier", `"tier":"trial","tier_until":LATER`, "", time.Minute},
		{"an entry that blocks", "", blocks + `"entries":[{"value":"ann","until":SOON}]`, 30 * time.Second},
		{"an entry that outlasts a block", `"access":"block","access_until":SOON`, blocks + `"entries":[{"value":"ann","until":LATER}]`, time.Minute},
		{"an entry that a policy matches", "", `"name":"slow","entries":[{"value":"ann","until":SOON}]`, 30 * time.Second},
	} {
		edit := new(records.Table).Edit()
		var err error
		if c.client != "" {
			err = edit.ReadClients("clients", []byte(`{"domain":"d","id":"acme",`+fill.Replace(c.client)+"}"))
		}
		if c.list != "" && err == nil {
			err = edit.ReadLists("lists", []byte(`{"domain":"d","attribute":"user",`+fill.Replace(c.list)+"}"))
		}
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		w, table := newWorld(t, document), edit.Table()
		w.Limiter = limiter.New(limiter.Config{
			Policies: w.snapshot.Load, Records: func() policy.Records { return table }, Decider: w.local, Keys: w.local, Clock: w.local,
		})
		r := request("d", "client", "acme", "user", "ann")
		v := w.check(t, r)
		for v.Allowed {
			v = w.check(t, r)
		}
		if got := retryAfter(v); got != c.want {
			t.Errorf("%s: retry after %v, want %v", c.name, got, c.want)
		}
		if c.want > 0 && c.want <= time.Minute {
			w.local.Time.Add(int64(c.want))
			if v := w.check(t, r); !v.Allowed {
				t.Errorf("%s: still denied after %v, for another %v", c.name, c.want, retryAfter(v))
			}
		}
	}
}
