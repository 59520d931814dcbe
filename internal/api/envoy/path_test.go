package envoy_test

import (
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/longpath"
)

func TestAmbiguousPathIsOverTheLimit(t *testing.T) { bubble.Run(t, testAmbiguousPathIsOverTheLimit) }

func testAmbiguousPathIsOverTheLimit(t *testing.T) {
	client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, `domain: edge
policies:
  - {name: v1, match: {path: /v1/**}, key: [], limits: [{algorithm: token_bucket, rate: 10/h}]}
`).Conn)
	const refused = "OVER_LIMIT: "
	for i, step := range []struct {
		descriptor *descriptor
		want       string
	}{
		{of(":path", "/v1/report/../../x"), refused},
		{of(":path", "/x/..;/v1/a"), refused},
		{of(":path", "/v1/%2e/a"), refused},
		{of("path", "/x/../v1/a"), refused},
		{of(":path", `/v1\a`), refused},
		{of(":path", "//favicon.ico"), "OK: OK 0"},
		{of("path", "docs/../a"), "OK: OK 0"},                   // not the path of a URL
		{of(":path", "/v1;x/a?next=/../b"), "OK: OK 9 10/HOUR"}, // the refused calls took nothing
		{hits(of(":path", "/v1/./a"), 4), refused},              // this cost may have happened already
		{of(":path", "/v1/a"), "OK: OK 4 10/HOUR"},
		{of(":path", "//x/v1/a"), "OK: OK 3 10/HOUR"},
		{of(":path", "/v1%5Ca"), "OK: OK 2 10/HOUR"},
		{of("path", "//x/v1/a"), "OK: OK 1 10/HOUR"},
	} {
		r, err := client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: []*descriptor{step.descriptor}})
		if got := told(r); err != nil || got != step.want {
			t.Errorf("step %d: got %q, %v; want %q", i, got, err, step.want)
		}
		if body := string(r.GetRawBody()); strings.Contains(body, "the path ") != (step.want == refused) {
			t.Errorf("step %d: the body is %q", i, body)
		}
	}
}

func TestLongPathsWithAnEscapedSlash(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, longpath.Policies).Conn)
		check := func(key string, c longpath.Case) {
			r, err := client.ShouldRateLimit(t.Context(), &request{Domain: "site", Descriptors: []*descriptor{of(key, c.Target)}})
			allowed := r.GetOverallCode() == rlsv3.RateLimitResponse_OK
			if err != nil || allowed != c.Allowed || len(r.GetStatuses()) != 1 {
				t.Errorf("%s, as %s: got %q, %v; want one status with allowed = %v", c.Name, key, told(r), err, c.Allowed)
			}
		}
		for _, c := range longpath.Cases() {
			check(":path", c)
		}
		id := "a%2F" + strings.Repeat("x", 3000)
		for _, c := range []longpath.Case{ // policies see an entry named path as it was sent
			{Name: "no route", Target: "/fit/" + id, Allowed: true},
			{Name: "the slash in its segment", Target: "/projects/" + id + "/export"},
			{Name: "the slash between segments", Target: "/users/" + id + "/keys"},
			{Name: "the end of the segment", Target: "/files/" + id + ".json"},
			{Name: "exempt under one reading", Target: "/pkg/" + id},
		} {
			check("path", c)
		}
	})
}
