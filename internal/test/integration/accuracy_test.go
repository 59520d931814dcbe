package integration

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/internal/watch/accuracy"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const everyAlgorithm = `
domain: shop
policies:
  - {name: token, key: [token_bucket], limits: [{algorithm: token_bucket, rate: 50/s, burst: 5}]}
  - {name: leaky, key: [leaky_bucket], limits: [{algorithm: leaky_bucket, rate: 50/s, burst: 9, max_wait: 100ms}]}
  - {name: fixed, key: [fixed_window], limits: [{algorithm: fixed_window, rate: 10/250ms}]}
  - {name: sliding, key: [sliding_window], limits: [{algorithm: sliding_window, rate: 70/200ms, cost: 7}]}
  - {name: log, key: [sliding_log], limits: [{algorithm: sliding_log, rate: 10/200ms}]}
  - {name: permits, key: [concurrency], limits: [{algorithm: concurrency, permits: 5, ttl: 200ms}]}
`

// askEveryAlgorithm asks a node about two keys of each algorithm until ctx ends.
func askEveryAlgorithm(ctx context.Context, n *nodetest.Node) {
	batch := &weirv1.CheckBatchRequest{}
	for _, name := range []string{"token_bucket", "leaky_bucket", "fixed_window", "sliding_window", "sliding_log", "concurrency"} {
		for _, value := range []string{"a", "b"} {
			batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: name, Value: value}}})
		}
	}
	// The two limits of this request have different owners as a rule, so hits are taken and given back.
	batch.Requests = append(batch.Requests, &weirv1.CheckRequest{
		Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "token_bucket", Value: "c"}, {Key: "fixed_window", Value: "c"}},
	})
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		_, _ = n.Limiter.CheckBatch(ctx, batch) // a node that leaves fails calls
	}
}

// It changes accuracy.Round, so it runs alone.
func TestDecisionsStayExactThroughJoinsAndADrain(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testDecisionsStayExactThroughJoinsAndADrain)
}

func testDecisionsStayExactThroughJoinsAndADrain(t *testing.T) {
	usual := accuracy.Round
	accuracy.Round = 50 * time.Millisecond
	t.Cleanup(func() { accuracy.Round = usual })
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], everyAlgorithm)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, n := range c.Nodes {
		clients.Go(func() { askEveryAlgorithm(ctx, n) })
	}
	watch := weirv1.NewWatchClient(c.Nodes[1].Conn)
	judgeMore := func(when string) {
		var goal uint64
		nodetest.Eventually(t, "checks to be judged "+when, func() error {
			stats, err := watch.GetStats(ctx, &weirv1.GetStatsRequest{})
			if err != nil {
				return err
			}
			got := stats.GetAccuracy()
			if got.GetOver()+got.GetUnder() > 0 {
				t.Fatalf("%s: %v", when, got)
			}
			if goal == 0 {
				goal = got.GetJudged() + 700
			}
			if got.GetJudged() < goal {
				return fmt.Errorf("got %v, want %d judged", got, goal)
			}
			t.Log(when, got)
			return nil
		})
	}
	judgeMore("at first")
	for _, name := range []string{"token_bucket", "sliding_log"} {
		key := []*weirv1.Attribute{{Key: name, Value: "a"}}
		if _, err := c.Nodes[2].Limiter.Reset(ctx, &weirv1.ResetRequest{Domain: "shop", Attributes: key}); err != nil {
			t.Fatal(err)
		}
	}
	judgeMore("after resets")
	for _, id := range []string{"n4", "a5"} { // the second takes over as the judge
		n := c.Join(id)
		clients.Go(func() { askEveryAlgorithm(ctx, n) })
	}
	judgeMore("after the joins")
	c.Leave(c.Nodes[2])
	judgeMore("after the drain")

	page, err := http.Get("http://" + c.Nodes[0].Addresses().HTTP + "/ui/")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = page.Body.Close() }()
	if text, err := io.ReadAll(page.Body); err != nil || !strings.Contains(string(text), "<dt>Accuracy</dt><dd><b>exact</b>") {
		t.Errorf("the overview does not say that decisions are exact (%v):\n%s", err, text)
	}
}
