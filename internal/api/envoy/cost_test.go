package envoy_test

import (
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A refused cost is debt only if it has happened already.
func TestCostsBeforeAndAfterTheRequest(t *testing.T) {
	bubble.Run(t, testCostsBeforeAndAfterTheRequest)
}

func testCostsBeforeAndAfterTheRequest(t *testing.T) {
	client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, `domain: edge
policies:
  - {name: after, match: {k: after}, key: [], limits: [{algorithm: token_bucket, rate: 10/h}]}
  - {name: before, match: {k: before}, key: [], labels: {envoy.request_cost: any}, limits: [{algorithm: token_bucket, rate: 10/h}]}
  - {name: both, match: {k: both}, key: [user], labels: {envoy.request_cost: "8"}, limits: [{algorithm: token_bucket, rate: 10/h}]}
  - {name: other, match: {k: other}, key: [], labels: {envoy.request_cost: none}, limits: [{algorithm: token_bucket, rate: 10/h}]}
`).Conn)
	for _, tt := range []struct {
		policy, user string
		refused      uint64
		debt         bool
	}{
		{"after", "a", 8, true},
		{"before", "a", 8, false},
		{"both", "a", 8, false},
		{"both", "b", 7, true},
		{"other", "a", 8, true},
	} {
		for i, n := range []uint64{8, tt.refused, 2} {
			in := &request{Domain: "edge", Descriptors: []*descriptor{hits(of("k", tt.policy, "user", tt.user), n)}}
			r, err := client.ShouldRateLimit(t.Context(), in)
			if want := i == 0 || i == 2 && !tt.debt; err != nil || (r.GetOverallCode() == rlsv3.RateLimitResponse_OK) != want {
				t.Errorf("%+v, call %d: %v, %v; want allowed = %v", tt, i, r.GetOverallCode(), err, want)
			}
		}
	}
}

func TestCostInTheHitsOfACall(t *testing.T) { bubble.Run(t, testCostInTheHitsOfACall) }

func testCostInTheHitsOfACall(t *testing.T) {
	client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, `domain: edge
policies:
  - {name: plain, match: {k: plain}, key: [], limits: [{algorithm: token_bucket, rate: 10/h}]}
  - {name: after, match: {k: after}, key: [], labels: {envoy.response_cost: call}, limits: [{algorithm: token_bucket, rate: 10/h}]}
`).Conn)
	for i, tt := range []struct {
		policy  string
		hits    uint32
		allowed bool
		reset   int64 // seconds
	}{
		{"plain", 8, true, 2880}, {"plain", 5, false, 1080}, {"plain", 1, true, 3240},
		{"after", 8, true, 2880}, {"after", 5, false, 0}, {"after", 1, false, 1440}, {"after", 1, false, 1440},
	} {
		r, err := client.ShouldRateLimit(t.Context(), &request{Domain: "edge", HitsAddend: tt.hits, Descriptors: []*descriptor{of("k", tt.policy)}})
		if err != nil {
			t.Fatal(err)
		}
		allowed, reset := r.GetOverallCode() == rlsv3.RateLimitResponse_OK, r.GetStatuses()[0].GetDurationUntilReset().GetSeconds()
		resetIsRight := tt.reset == 0 || (reset <= tt.reset && reset > tt.reset-300)
		if allowed != tt.allowed || !resetIsRight {
			t.Errorf("call %d: allowed = %v with a reset in %d s, want %+v", i, allowed, reset, tt)
		}
	}
}
