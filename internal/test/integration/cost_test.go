package integration

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/watch/cost"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func costDocument(domain string) string {
	return "domain: " + domain + `
policies:
  - {name: roomy, key: [user], limits: [{algorithm: fixed_window, rate: 1000/30d}]}
  - {name: tight, mode: shadow, key: [], limits: [{algorithm: fixed_window, rate: 1/30d}]}
  - {name: unused, key: [job], limits: [{algorithm: fixed_window, rate: 1/30d}]}
  - {name: retired, mode: "off", key: [], limits: [{algorithm: fixed_window, rate: 1/30d}]}
`
}

func TestDomainsAddUpToTheProcess(t *testing.T) { bubble.Run(t, testDomainsAddUpToTheProcess) }

func testDomainsAddUpToTheProcess(t *testing.T) {
	c := nodetest.Start(t, 1, func(c *node.Config) { c.Prices = []string{"cpu_hour=3600"} })
	n := c.Nodes[0]
	c.Apply(n, costDocument("shop"))
	c.Apply(n, costDocument("blog"))
	conn := nodetest.Dial(t, n.Addresses().GRPC)
	batch := &weirv1.CheckBatchRequest{}
	for i := range 1000 {
		domain := []string{"shop", "shop", "shop", "blog", "none"}[i%5]
		batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: domain, Attributes: []*weirv1.Attribute{{Key: "user", Value: fmt.Sprint(i)}}})
	}
	if _, err := weirv1.NewLimiterClient(conn).CheckBatch(t.Context(), batch); err != nil {
		t.Fatal(err)
	}

	before := adapt.CPUTime().Seconds()
	got, err := weirv1.NewWatchClient(conn).GetCost(t.Context(), &weirv1.GetCostRequest{})
	if err != nil {
		t.Fatal(err)
	}
	families, err := n.Config.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	after, scraped := adapt.CPUTime().Seconds(), 0.0
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "weir_cost_cpu_seconds_total" {
				scraped += m.GetCounter().GetValue()
			}
		}
	}
	for _, sum := range []float64{got.GetTotals().GetCpuSeconds(), scraped} {
		if sum < before-1e-9 || sum > after+1e-9 {
			t.Errorf("the domains have %v s, and the process %v to %v s", sum, before, after)
		}
	}
	rows := map[string]*weirv1.DomainCost{}
	for _, r := range got.GetDomains() {
		rows[r.GetDomain()] = r
	}
	shop, blog := rows["shop"], rows["blog"]
	if shop.GetEvaluations() != 600 || blog.GetEvaluations() != 200 || rows["_unknown"].GetEvaluations() != 200 {
		t.Errorf("got %v, want 600, 200 and 200 evaluations", got.GetDomains())
	}
	if ratio := shop.GetCpuSeconds() / blog.GetCpuSeconds(); !(math.Abs(ratio-3) < 1e-6) || shop.GetMemoryBytes()/blog.GetMemoryBytes() != 2 {
		t.Errorf("shop has %v and blog %v, want three times the CPU time and nearly so the memory", shop, blog)
	}
	if want := shop.GetCpuSeconds() / 600 * 1e6; !got.GetPriced() || math.Abs(shop.GetMoneyPerMillion()-want) > 1e-6 {
		t.Errorf("a million cost %v, want %v", shop.GetMoneyPerMillion(), want)
	}
	if names := slices.Sorted(slices.Values(got.GetNeverMatched())); !slices.Equal(names, []string{"blog/unused", "shop/unused"}) {
		t.Errorf("never matched: %q", names)
	}
	if names := slices.Sorted(slices.Values(got.GetNeverDenied())); !slices.Equal(names, []string{"blog/roomy", "shop/roomy"}) || got.GetUnsure() {
		t.Errorf("never denied: %q, unsure: %v", names, got.GetUnsure())
	}
}

func TestPrices(t *testing.T) {
	t.Parallel()
	if got, err := cost.ParsePrices([]string{"CPU_hour = 0.04", "gib_hour=5e-3"}); err != nil || got != (cost.Prices{CPUHour: 0.04, GiBHour: 0.005}) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, items := range [][]string{{"cpu=1"}, {"cpu_hour"}, {"cpu_hour=-1"}, {"cpu_hour=NaN"}, {"cpu_hour=0", "04"}, {"cpu_hour=1", "cpu_hour=2"}} {
		if got, err := cost.ParsePrices(items); !errtest.Contains(err, "is not a price") {
			t.Errorf("%q = %v, %v, want it refused as invalid", items, got, err)
		}
	}
}
