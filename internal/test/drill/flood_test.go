//go:build slow

package drill

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// paced is a domain whose clients ask at a tenth of their limits, and whose visitors stay for a month.
const paced = `domain: %s
policies:
  - {name: second, match: {kind: second}, key: [client], limits: [{algorithm: token_bucket, rate: 10/s}]}
  - {name: minute, match: {kind: minute}, key: [client], limits: [{algorithm: fixed_window, rate: 60/1m}]}
  - {name: log, match: {kind: log}, key: [client], limits: [{algorithm: sliding_log, rate: 60/1m}]}
  - {name: visitor, match: {kind: visitor}, key: [client], limits: [{algorithm: fixed_window, rate: 10/366d}]}
`

func visit(domain, kind string, client int) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: domain, Attributes: []*weirv1.Attribute{
		{Key: "kind", Value: kind}, {Key: "client", Value: fmt.Sprint(client)},
	}}
}

// refusals checks requests, and returns how many were denied or degraded.
func (n *node) refusals(requests ...*weirv1.CheckRequest) (refused int) {
	r, err := n.CheckBatch(n.t.Context(), &weirv1.CheckBatchRequest{Requests: requests})
	if err != nil {
		n.t.Errorf("check at %s: %v", n.ID, err)
	}
	for _, verdict := range r.GetResponses() {
		if !verdict.GetAllowed() || verdict.GetDegraded() {
			refused++
		}
	}
	return refused
}

// A flood of ten times the memory of all nodes harms neither the known clients of its domain nor any client of
// another, and the nodes name the domain once.
func TestFlood(t *testing.T) {
	for _, tt := range []struct {
		nodes  int
		domain string // that is flooded
	}{{1, "shop"}, {3, "shop"}, {3, "inline"}} {
		t.Run(fmt.Sprint(tt.nodes, " nodes, ", tt.domain), func(t *testing.T) {
			nodes := newCluster(t, tt.nodes, "--bucket-memory", "1MiB", "--bootstrap-expect", fmt.Sprint(tt.nodes))
			start(nodes...)
			sharing(nodes...)
			nodes[0].applied(fmt.Sprintf(paced, "shop"))
			nodes[0].applied(fmt.Sprintf(paced, "bank"))
			spent := visit("shop", "visitor", -1)
			for _, n := range nodes {
				poll.Eventually(t, "the policies at "+n.ID, poll.True(func() bool {
					r, err := n.Check(t.Context(), visit("bank", "second", -1))
					return err == nil && r.GetRemaining() > 0 && !r.GetDegraded()
				}))
			}
			for range 10 {
				nodes[0].refusals(spent)
			}
			var flood sync.WaitGroup
			asked, refused := 0, 0
			tick := time.NewTicker(time.Second)
			defer tick.Stop()
			for second := range 65 { // the windows turn
				if second == 1 {
					flood.Go(func() { floodOf(nodes, tt.domain) })
				}
				requests := pacedRequests(second)
				asked, refused = asked+len(requests), refused+nodes[second%len(nodes)].refusals(requests...)
				<-tick.C
			}
			flood.Wait()
			t.Logf("%d of %d requests of good clients were denied or degraded", refused, asked)
			if refused*1000 >= asked {
				t.Error("want fewer than 0.1 %")
			}
			if r, err := nodes[0].Check(t.Context(), spent); err != nil || r.GetAllowed() {
				t.Errorf("a key that was spent says %v, %v", r, err)
			}
			for _, n := range nodes {
				log := n.Logged()
				lines := strings.Count(log, "bucket memory is full")
				if lines < 1 || lines > 2 || !strings.Contains(log, "domain="+tt.domain+" domain_bytes") {
					t.Errorf("%s says %d times that memory is full, want once a minute, with the domain", n.ID, lines)
				}
				page, err := n.get("/metrics")
				must(t, err)
				if _, count, ok := strings.Cut(page, `weir_replication_refused_total{what="memory"} `); ok && count[0] != '0' {
					t.Errorf("%s had no room for copies", n.ID)
				}
				t.Logf("%s holds %v buckets in %v bytes", n.ID, n.metric("weir_buckets"), n.metric("weir_bucket_bytes"))
			}
		})
	}
}

// pacedRequests returns the requests of good clients in one second. Ten of them are new to bank.
func pacedRequests(second int) (requests []*weirv1.CheckRequest) {
	for _, domain := range []string{"shop", "bank"} {
		for client := range 60 {
			requests = append(requests, visit(domain, "second", client))
			if second%10 == 0 {
				requests = append(requests, visit(domain, "minute", client), visit(domain, "log", client))
			}
		}
	}
	for client := range 10 {
		requests = append(requests, visit("bank", "visitor", 10*second+client))
	}
	return requests
}

// floodOf asks for new keys of a domain: ten times what the nodes' memory holds at once, and then a batch every
// 100 ms for a minute. The domain "inline" has no document.
func floodOf(nodes []*node, domain string) {
	const size = 500
	burst, batch := len(nodes)*10<<20/64/size, make([]*weirv1.CheckRequest, size)
	for i, end := 0, time.Now().Add(time.Minute); i < burst || time.Now().Before(end); i++ {
		for j := range batch {
			if batch[j] = visit(domain, "visitor", i*size+j); domain == "inline" {
				batch[j] = &weirv1.CheckRequest{Domain: domain, Limit: &weirv1.InlineLimit{
					Name: "visitor", Key: fmt.Append(nil, i*size+j), Algorithm: weirv1.Algorithm_ALGORITHM_SLIDING_LOG, Count: 10, Period: 3600,
				}}
			}
		}
		if nodes[i%len(nodes)].refusals(batch...); i >= burst {
			time.Sleep(100 * time.Millisecond)
		}
	}
}
