package envoy_test

import (
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAttemptsOfACallCountOnce(t *testing.T) { bubble.Run(t, testAttemptsOfACallCountOnce) }

func testAttemptsOfACallCountOnce(t *testing.T) {
	client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, `domain: edge
policies: [{name: all, key: [user], limits: [{algorithm: fixed_window, rate: 10/h}]}]
`).Conn)
	id := strings.Repeat("a", 32)
	refund := func(user string) *descriptor {
		d := hits(of("user", user), 1)
		d.IsNegativeHits = true
		return d
	}
	for _, c := range []struct {
		user, key, id string
		descriptors   []*descriptor
		left          uint32 // after two attempts
	}{
		{"one", "weir-check-id", id, []*descriptor{of("user", "one")}, 9},
		{"twins", "weir-check-id", id, []*descriptor{of("user", "twins"), of("user", "twins")}, 8},
		{"cost", "weir-check-id", id, []*descriptor{hits(of("user", "cost"), 6)}, 4},
		{"reported", "weir-check-id", id, []*descriptor{hits(of("user", "reported"), 11)}, 0},
		{"refund", "weir-check-id", id, []*descriptor{refund("refund")}, 10},
		{"placeholder", "weir-check-id", "%UNIQUE_ID%", []*descriptor{of("user", "placeholder")}, 8},
		{"client", "x-request-id", id, []*descriptor{of("user", "client")}, 8},
	} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), c.key, c.id)
		for range 2 {
			if _, err := client.ShouldRateLimit(ctx, &request{Domain: "edge", Descriptors: c.descriptors}); err != nil {
				t.Fatalf("%s: %v", c.user, err)
			}
		}
		r, err := client.ShouldRateLimit(ctx, &request{Domain: "edge", Descriptors: []*descriptor{hits(of("user", c.user), 0)}})
		if err != nil || r.GetStatuses()[0].GetLimitRemaining() != c.left {
			t.Errorf("%s: got %q, %v; want %d hits left", c.user, told(r), err, c.left)
		}
	}
}
