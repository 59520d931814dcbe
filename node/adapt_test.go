package node_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The first decrease reaches min, so the factor stands still while slow requests are reported.
const adaptive = `domain: shop
policies:
  - name: orders
    key: [client]
    limits: [{algorithm: token_bucket, rate: 100/s}]
    adapt: {signal: orders, latency: 250ms, min: 70%}
`

// Reports to one node scale the buckets of all owners, whichever node is asked.
func TestAdaptiveLimitOnThreeNodes(t *testing.T) { bubble.Run(t, testAdaptiveLimitOnThreeNodes) }

func testAdaptiveLimitOnThreeNodes(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], adaptive)
	nodetest.Eventually(t, "all keys have 70% of the limit", func() error {
		if _, err := c.Nodes[1].Limiter.ReportSignal(t.Context(), &weirv1.ReportSignalRequest{Domain: "shop", Signal: "orders", Count: 10, LatencySum: 5}); err != nil {
			return err
		}
		for i := range 30 {
			e, err := c.Nodes[i%3].Admin.Explain(t.Context(), &weirv1.ExplainRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client", Value: strconv.Itoa(i)}}})
			if err != nil {
				return err
			}
			if e.GetVerdict().GetLimit() != 70 || e.GetCharges()[0].GetFactor() != 0.7 {
				return fmt.Errorf("node %d explains %v", i%3, e)
			}
		}
		return nil
	})

	for _, tt := range []struct {
		report *weirv1.ReportSignalRequest
		code   codes.Code
		want   string
	}{
		{&weirv1.ReportSignalRequest{Domain: "shop", Signal: "order"}, codes.NotFound, "weir policy factors"},
		{&weirv1.ReportSignalRequest{Signal: "orders"}, codes.InvalidArgument, "not a name"},
		{&weirv1.ReportSignalRequest{Domain: "shop", Signal: "weir.cpu"}, codes.InvalidArgument, "themselves"},
		{&weirv1.ReportSignalRequest{Domain: "shop", Signal: "orders", Count: 1, Errors: 2}, codes.InvalidArgument, "more than count"},
		{&weirv1.ReportSignalRequest{Domain: "shop", Signal: "orders", Count: 1, LatencySum: math.NaN()}, codes.InvalidArgument, "send seconds"},
		{&weirv1.ReportSignalRequest{Domain: "shop", Signal: "orders", Count: 1, LatencySum: math.Inf(1)}, codes.InvalidArgument, "send seconds"},
	} {
		if _, err := c.Nodes[0].Limiter.ReportSignal(t.Context(), tt.report); status.Code(err) != tt.code || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("ReportSignal(%v) = %v, want %v with %q", tt.report, err, tt.code, tt.want)
		}
	}
}
