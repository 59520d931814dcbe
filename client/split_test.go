package client_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// The client reaches all three nodes, and its first one is cut off from the others. Each key holds six of ten permits.
func TestASplitDeniesNoCallerWithinItsPermits(t *testing.T) {
	const keys, jobsPerKey, jobTime, split = 12, 6, 600 * time.Millisecond, 15 * time.Second
	bubble.Run(t, func(t *testing.T) {
		var hosts []netip.Addr
		cluster := nodetest.Start(t, 3, func(cfg *node.Config) {
			host := netip.AddrFrom4([4]byte{127, 0, 1, byte(len(hosts) + 1)})
			hosts = append(hosts, host)
			cfg.PeerAddr, cfg.GossipAddr = host.String()+":7071", host.String()+":7946"
		})
		cluster.Apply(cluster.Nodes[0], `{domain: d, policies: [{name: jobs, key: [k], limits: [{algorithm: concurrency, permits: 10, ttl: 1m}]}]}`)
		time.Sleep(10 * time.Second) // the replicas get in sync
		var addrs []string
		for _, n := range cluster.Nodes {
			addrs = append(addrs, n.Addresses().GRPC)
		}
		c, cutAt := dial(t, addrs...), time.Now().Add(2*time.Second)

		var asked, denied atomic.Int64
		var jobs sync.WaitGroup
		for job := range keys * jobsPerKey {
			r := client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("k", fmt.Sprint(job%keys))}}
			jobs.Go(func() {
				time.Sleep(rand.N(jobTime))
				for time.Since(cutAt) < split {
					hold, err := c.Acquire(t.Context(), r)
					if time.Now().After(cutAt) {
						asked.Add(1)
					}
					time.Sleep(jobTime)
					if err != nil {
						denied.Add(1)
					} else if err := hold.Release(); err != nil {
						t.Errorf("Release: %v", err)
					}
				}
			})
		}
		first := dial(t, addrs[0])
		var earlier []client.Permit // of so many keys that the first node owns some
		for key := range 30 {
			v := must(first.Check(t.Context(), client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("k", fmt.Sprint("earlier", key))}}))
			earlier = append(earlier, v.Permits()...)
		}
		time.Sleep(time.Until(cutAt))
		own := netip.MustParseAddrPort(cluster.Nodes[0].Addresses().Peer).Addr()
		defer bubble.Network().Cut(own, hosts...)()
		if n, err := first.Release(t.Context(), earlier...); n != 0 || err != nil {
			t.Errorf("Release at the first node = %d, %v; want 0, since the other side still counts those permits", n, err)
		}
		jobs.Wait()

		percent := 100 * float64(denied.Load()) / float64(asked.Load())
		t.Logf("%d of %d checks were denied: %.1f %%", denied.Load(), asked.Load(), percent)
		if percent >= 2 {
			t.Error("want under 2 %")
		}
	})
}
