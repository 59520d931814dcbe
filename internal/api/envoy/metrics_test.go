package envoy_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/policystore"
)

// All hits of a refused call are over, also those of a descriptor that had room.
func TestHitsOfARefusedCall(t *testing.T) { bubble.Run(t, testHitsOfARefusedCall) }

func testHitsOfARefusedCall(t *testing.T) {
	n := apitest.Open(t, edge)
	client := rlsv3.NewRateLimitServiceClient(n.Conn)
	for range 3 {
		if _, err := client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: []*descriptor{onePerHour(), of("generic_key", "minute")}}); err != nil {
			t.Fatal(err)
		}
	}
	got := n.Do(t, http.MethodGet, "/metrics", "").Text
	for _, labels := range []string{`domain="edge",policy="_inline"`, `domain="edge",policy="minute"`} {
		for state, count := range map[string]int{"total": 3, "within": 1, "over": 2} {
			if want := fmt.Sprintf("weir_envoy_hits_total{%s,state=%q} %d\n", labels, state, count); !strings.Contains(got, want) {
				t.Errorf("the metrics lack %s", want)
			}
		}
	}
	if !regexp.MustCompile(`(?m)^weir_.*"denied".*policy="_inline".* 2$|^weir_.*policy="_inline".*"denied".* 2$`).MatchString(got) {
		t.Errorf("the limiter's metrics lack 2 denials by policy _inline:\n%s", got)
	}
}

func TestHitsOfRemovedPoliciesAreDropped(t *testing.T) {
	bubble.Run(t, testHitsOfRemovedPoliciesAreDropped)
}

func testHitsOfRemovedPoliciesAreDropped(t *testing.T) {
	n := apitest.Open(t, edge)
	client := rlsv3.NewRateLimitServiceClient(n.Conn)
	ask := func(times int) (states map[string]bool) {
		for range times {
			in := &request{Domain: "edge", Descriptors: []*descriptor{of("generic_key", "fifteen"), of("generic_key", "trial")}}
			if _, err := client.ShouldRateLimit(t.Context(), in); err != nil {
				t.Fatal(err)
			}
		}
		states = map[string]bool{}
		series := regexp.MustCompile(`weir_envoy_hits_total{domain="edge",.*state="(\w+)"}`)
		for _, m := range series.FindAllStringSubmatch(n.Do(t, http.MethodGet, "/metrics", "").Text, -1) {
			states[m[1]] = true
		}
		return states
	}
	if got := ask(16); len(got) != 5 {
		t.Fatalf("the series have the states %v, want all five", got)
	}
	const other = "domain: edge\npolicies: [{name: other, match: {generic_key: other}, key: [], limits: unlimited}]\n"
	if _, err := n.Log.Apply(t.Context(), policystore.Change{Documents: []policystore.Document{{Text: other}}}); err != nil {
		t.Fatal(err)
	}
	if got := ask(1); len(got) != 0 {
		t.Errorf("series of the states %v are left, want none", got)
	}
}
