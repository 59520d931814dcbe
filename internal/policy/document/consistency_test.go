package document_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

func withConsistency(consistency, fields, others string) (*document.Document, error) {
	return document.Parse("a.yaml", []byte("domain: a\npolicies:\n  - {name: p, key: [user], consistency: "+consistency+", "+fields+"}\n"+others))
}

func TestEventualIsRefusedWithWhatNeedsEachDecision(t *testing.T) {
	const plain = "limits: [{algorithm: token_bucket, rate: 10/s, burst: 40}]"
	for _, c := range []struct{ fields, others, why string }{
		{fields: "meter: true, limits: [{algorithm: fixed_window, rate: 100/month}]", why: "meter"},
		{fields: "limits: [{algorithm: fixed_window, rate: prepaid}]", why: "prepaid"},
		{fields: "limits: [{algorithm: concurrency, permits: 100, ttl: 1m}]", why: "permits"},
		{fields: "limits: [{algorithm: leaky_bucket, rate: 100/s}]", why: "leaky_bucket"},
		{fields: "limits: [{algorithm: fixed_window, rate: 100/m, block: 1h}]", why: "block"},
		{fields: "partition_mode: strict, " + plain, why: "strict"},
		{fields: "fail_mode: closed, " + plain, why: "fail_mode closed"},
		{fields: "cold_start: empty, " + plain, why: "cold_start empty"},
		{fields: "global: true, " + plain, why: "global"},
		{fields: `leave_free: {when: 'attr.class == "batch"', share: 20%}, ` + plain, why: "leave_free"},
		{fields: "adapt: {signal: db, latency: 50ms}, " + plain, why: "adapt"},
		{fields: "limits: [{algorithm: token_bucket, rate: 1/s, borrow: cap}]", others: "  - {name: cap, key: [], " + plain + "}", why: "borrowing"},
		{fields: plain, others: "  - {name: own, key: [user], limits: [{algorithm: token_bucket, rate: 1/s, borrow: p}]}", why: "borrowing"},
	} {
		if _, err := withConsistency("exact", c.fields, c.others); err != nil {
			t.Errorf("%s with exact: %v", c.fields, err)
		}
		_, err := withConsistency("eventual", c.fields, c.others)
		if err == nil || !strings.Contains(err.Error(), c.why) || !strings.Contains(err.Error(), "remove consistency") {
			t.Errorf("%s with eventual: got %v, want a refusal for %s", c.fields, err, c.why)
		}
	}
}

func TestEventualIsAcceptedAndKeepsTheCounts(t *testing.T) {
	for _, fields := range []string{
		"limits: [{algorithm: token_bucket, rate: 10/s, burst: 40}, {algorithm: fixed_window, rate: 1000/month}]",
		"mode: shadow, fail_mode: open, partition_mode: open, cold_start: half, limits: [{algorithm: sliding_log, rate: 100/m}]",
		"limits: [{algorithm: sliding_window, rate: 1000/m, cost: {attribute: tokens}}]",
	} {
		exact, _ := withConsistency("exact", fields, "")
		eventual, err := withConsistency("eventual", fields, "")
		if err != nil {
			t.Fatalf("%s: %v", fields, err)
		}
		plan := document.Diff(exact, eventual)
		if len(plan) != 1 || strings.Join(plan[0].Changes, "") != "consistency: exact -> eventual" || plan[0].FreshKeys != "" {
			t.Errorf("%s: the plan is %+v", fields, plan)
		}
	}
}
