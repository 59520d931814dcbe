//go:build slow

package drill

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/flood"
)

// TestRegionsCost prints what global policies cost on a link and in the sending node. All regions share this machine, so
// the rates of checks are compared by the processor time of that node.
func TestRegionsCost(t *testing.T) {
	const keys, rate = 100_000, 100_000
	for _, algorithm := range []string{"fixed_window", "token_bucket"} {
		t.Run(algorithm, func(t *testing.T) {
			document := func(global bool) string {
				const text = "domain: flood\npolicies: [{name: p, key: [user], global: %v, limits: [{algorithm: %s, rate: 100000/24h}]}]"
				return fmt.Sprintf(text, global, algorithm)
			}
			g, plain := newGlobe(t, 1, document(true)), newCluster(t, 1)[0]
			start(plain)
			plain.applied(document(false))
			global, receiver := g.regions[0][0], g.regions[2][0]
			const sent, cpu = `weir_region_sent_bytes_total{peer_region="ap"}`, "process_cpu_seconds_total"
			t.Logf("idle: %.0f bytes a second", perSecond(global, sent, func() { time.Sleep(4 * time.Second) }))
			for _, checks := range []int{1000, 1} {
				floods := map[*node]*flood.Flood{}
				for _, n := range []*node{plain, global} {
					f, err := flood.New(flood.Config{Addrs: []string{n.GRPC}, Checks: checks, Keys: keys})
					must(t, err)
					defer f.Close()
					f.Callers(endingIn(t, time.Second), 4)
					floods[n] = f
				}
				var verdicts float64
				perCPU := func(n *node) float64 {
					used := perSecond(n, cpu, func() {
						verdicts = floods[n].Pace(endingIn(t, 2*time.Second), min(rate, 10_000*float64(checks))).Verdicts
					})
					return verdicts / used
				}
				var paced, peak []float64
				for range 3 {
					paced = append(paced, 1/perCPU(plain)*perCPU(global))
				}
				var bytes float64
				cores := perSecond(receiver, cpu, func() { bytes = perSecond(global, sent, func() { perCPU(global) }) })
				t.Logf("%.0f hits a second: %.2f MB/s a link, %.2f cores at a receiver, lag %.2f s",
					verdicts, bytes/1e6, cores, global.metric(`weir_region_lag_seconds{peer_region="ap"}`))
				for range 3 {
					alone := floods[plain].Callers(endingIn(t, time.Second), 16).Verdicts
					peak = append(peak, floods[global].Callers(endingIn(t, time.Second), 16).Verdicts/alone)
					time.Sleep(time.Second) // the receivers catch up
				}
				slices.Sort(paced)
				slices.Sort(peak)
				t.Logf("calls of %d: %.2f of the plain checks for each processor second; %.2f of the plain peak", checks, paced, peak)
			}
			t.Logf("bytes a key: %.0f plain, %.0f global, %.0f at a receiver",
				plain.metric("weir_bucket_bytes")/keys, global.metric("weir_bucket_bytes")/keys, receiver.metric("weir_bucket_bytes")/keys)
		})
	}
}

// perSecond returns how fast a counter of a node rises while do runs.
func perSecond(n *node, counter string, do func()) float64 {
	before, began := n.metric(counter), time.Now()
	do()
	return (n.metric(counter) - before) / time.Since(began).Seconds()
}
