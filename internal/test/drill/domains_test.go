//go:build slow

package drill

import (
	"flag"
	"fmt"
	"testing"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var soakTime = flag.Duration("soak", 0, "for how long TestInventedDomains goes on after its first 200,000 domains")

// TestInventedDomains has a client name ever new domains, while new customers of a domain with a document ask.
func TestInventedDomains(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("run `make bench NAME=domains`")
	}
	nodes := newCluster(t, 3, "--bucket-memory", "16MiB", "--bootstrap-expect", "3")
	start(nodes...)
	nodes[0].applied(fmt.Sprintf(paced, "bank"))
	_, err := weir(t, "cluster", "wait", "--addr", nodes[0].GRPC, "--members", "3")
	must(t, err)
	rounds, refused := 0, 0
	round := func() {
		batch := make([]*weirv1.CheckRequest, 200)
		for i := range batch {
			batch[i] = &weirv1.CheckRequest{Domain: fmt.Sprint("tenant-", rounds, "-", i), Limit: &weirv1.InlineLimit{
				Name: "n", Key: []byte("k"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 10, Period: 86400,
			}}
		}
		nodes[rounds%3].refusals(batch...)
		refused += nodes[rounds%3].refusals(visit("bank", "visitor", rounds))
		rounds++
	}
	for range 1000 {
		round()
	}
	var most [4]float64 // MiB of any node, in each quarter
	for quarter := range most {
		for end := time.Now().Add(*soakTime / 4); time.Now().Before(end); time.Sleep(time.Second) {
			round()
			most[quarter] = max(most[quarter], nodes[rounds%3].metric("process_resident_memory_bytes")/(1<<20))
		}
	}
	t.Logf("%d domains; %d of %d new customers were denied or degraded; MiB by quarter: %.0f", 200*rounds, refused, rounds, most)
	if refused > 0 || most[3] > 1.1*most[1] {
		t.Error("want no refusal, and at most 10 % more memory in the last quarter than in the second")
	}
}
