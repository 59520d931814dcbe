package records_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// company returns policies of 100 domains, n in all: four tiers for each of many paths.
func company(tb testing.TB, n int) []*document.Document {
	docs := make([]*document.Document, 0, 100)
	for d := range 100 {
		var b strings.Builder
		fmt.Fprintf(&b, "domain: d%d\npolicies:\n", d)
		for i := range max(n/100, 1) {
			fmt.Fprintf(&b, "  - {name: p%d, group: g%d, match: {path: /v%d/**, client.tier: [gold, silver]}, key: [client], limits: [{algorithm: token_bucket, rate: 10/s}]}\n", i, i, i)
		}
		doc, err := document.Parse("d.yaml", []byte(b.String()))
		if err != nil {
			tb.Fatal(err)
		}
		docs = append(docs, doc)
	}
	return docs
}

// BenchmarkCompany finds the policy of a request by path and tier, beside so many policies in 100
// domains and as many clients.
func BenchmarkCompany(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		// Made once: the function of a sub-benchmark runs several times.
		s, _, err := policy.Compile(nil, company(b, n), 1, policy.Secret{})
		if err != nil {
			b.Fatal(err)
		}
		facts := policy.Facts{Now: noon, Records: many(b, n)}
		type request struct {
			domain     string
			attributes []policy.Attribute
		}
		requests := make([]request, 10_000)
		for i := range requests {
			client := i * 7919 % n
			requests[i] = request{fmt.Sprintf("d%d", client%100), []policy.Attribute{
				{Key: "client", Value: fmt.Sprintf("client-%d", client)}, {Key: "path", Value: fmt.Sprintf("/v%d/orders", i%max(n/100, 1))},
			}}
		}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var c policy.Choice
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				r := &requests[i%len(requests)]
				s.Choose(facts, r.domain, r.attributes, &c)
				if len(c.Winners) != 1 {
					b.Fatalf("%v: %d winners", r, len(c.Winners))
				}
			}
		})
	}
}

// BenchmarkApplyCompany parses and compiles 100,000 policies of 100 domains.
func BenchmarkApplyCompany(b *testing.B) {
	for b.Loop() {
		if _, _, err := policy.Compile(nil, company(b, 100_000), 1, policy.Secret{}); err != nil {
			b.Fatal(err)
		}
	}
}
