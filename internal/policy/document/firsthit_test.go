package document_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy/document"
)

func TestAnchorFirstHit(t *testing.T) {
	parse := func(fields string) (*document.Document, error) {
		return document.Parse("x.yaml", []byte("domain: d\npolicies:\n  - name: a\n    key: [user]\n    limits: [{"+fields+"}]\n"))
	}
	for rate, period := range map[string]time.Duration{"5/15m": 15 * time.Minute, "5/day": 24 * time.Hour} {
		doc, err := parse("algorithm: fixed_window, anchor: First_Hit, rate: " + rate)
		if err != nil {
			t.Fatal(err)
		}
		l := &doc.Policies[0].Limits[0]
		if n := l.Numbers; !n.FirstHit || n.Period != period || n.Validate() != nil || !strings.HasSuffix(l.String(), " anchor first_hit") {
			t.Errorf("%s: %v has %+v", rate, l, n)
		}
	}
	for fields, want := range map[string]string{
		"algorithm: fixed_window, anchor: first_hit, rate: 5/month":          "as 30d",
		"algorithm: fixed_window, anchor: first_hit, rate: 5/day, zone: UTC": "remove the zone",
		"algorithm: fixed_window, anchor: first-hit, rate: 5/1h":             "first_hit",
		"algorithm: token_bucket, anchor: first_hit, rate: 5/1h":             "anchor",
	} {
		if _, err := parse(fields); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", fields, err, want)
		}
	}
}
