package envoy_test

import (
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/weir-io/weir/api/apitest"
)

// A refused cost is debt only if it has happened already.
func TestCostsBeforeAndAfterTheRequest(t *testing.T) {
	t.Parallel()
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
