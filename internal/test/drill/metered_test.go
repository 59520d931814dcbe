//go:build slow

package drill

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/flood"
)

var meteredKeys = flag.Int("metered", 0, "keys of TestMeteredCost")

// TestMeteredCost prints the rate of metered batches as a share of that of plain ones, and what the ledger then takes.
func TestMeteredCost(t *testing.T) {
	if *meteredKeys == 0 {
		t.Skip("run `make bench NAME=ledger`")
	}
	var floods [2]*flood.Flood
	var n *node
	for i, meter := range []string{"false", "true"} {
		n = newCluster(t, 1, "--bucket-memory", "2GiB")[0]
		start(n)
		n.applied("domain: flood\npolicies: [{name: p, key: [user], meter: " + meter + ", limits: [{algorithm: fixed_window, rate: 1000000/month}]}]")
		f, err := flood.New(flood.Config{Addrs: []string{n.GRPC}, Checks: 1000, Keys: *meteredKeys})
		must(t, err)
		defer f.Close()
		for sent := 0.0; sent < 2*float64(*meteredKeys); {
			sent += f.Callers(endingIn(t, time.Second), 4).Verdicts
		}
		floods[i] = f
	}
	var ratios []float64
	for range 7 {
		plain := floods[0].Callers(endingIn(t, time.Second), 8).Verdicts
		ratios = append(ratios, floods[1].Callers(endingIn(t, time.Second), 8).Verdicts/plain)
	}
	slices.Sort(ratios)
	t.Logf("metered batches reach %.2f of the plain rate; %.0f bytes a key", ratios, n.metric("weir_bucket_bytes")/float64(*meteredKeys))
	for filter, rows := range map[string]int{"--period=all": *meteredKeys, "--customer=100007": 1} {
		began := time.Now()
		out, err := weir(t, "usage", "--addr", n.GRPC, "--domain", "flood", "--format", "csv", filter)
		must(t, err)
		if got := strings.Count(out, ",user="); got != rows {
			t.Errorf("%s gives %d named rows, want %d", filter, got, rows)
		}
		t.Logf("%s takes %v", filter, time.Since(began).Round(10*time.Millisecond))
	}
}
