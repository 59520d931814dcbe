package compare

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	guber "github.com/gubernator-io/gubernator/v2"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/process"
)

func TestOddCalls(t *testing.T) {
	theirs, weir := startGubernator(t), startWeir(t, 1)[0]
	for i, q := range []*guber.RateLimitReq{
		{UniqueKey: "k", Hits: 1, Limit: 10, Duration: 60_000},
		{Name: "no key", Hits: 1, Limit: 10, Duration: 60_000},
		{},
		{Name: "no duration", UniqueKey: "k", Hits: 1, Limit: 10},
		{Name: "no limit", UniqueKey: "k", Hits: 1, Duration: 60_000},
		{Name: "look", UniqueKey: "k", Limit: 10, Duration: 60_000},
		{Name: "too many", UniqueKey: "k", Hits: 1 << 40, Limit: 10, Duration: 60_000},
		{Name: "unlimited", UniqueKey: "k", Hits: 3, Limit: 1<<63 - 1, Duration: 60_000},
		{Name: strings.Repeat("n", 5000), UniqueKey: strings.Repeat("k", 5000), Hits: 1, Limit: 10, Duration: 60_000},
		{Name: "regions", UniqueKey: "k", Hits: 1, Limit: 10, Duration: 60_000, Behavior: guber.Behavior_MULTI_REGION},
		{Name: "global", UniqueKey: "k", Hits: 1, Limit: 10, Duration: 60_000, Behavior: guber.Behavior_GLOBAL},
		{Name: "switch", UniqueKey: "k", Hits: 4, Limit: 10, Duration: 600_000},
		{Name: "switch", UniqueKey: "k", Hits: 1, Limit: 10, Duration: 600_000, Algorithm: guber.Algorithm_LEAKY_BUCKET},
		{Name: "longer", UniqueKey: "k", Hits: 4, Limit: 10, Duration: 60_000},
		{Name: "longer", UniqueKey: "k", Hits: 4, Limit: 10, Duration: 600_000},
	} {
		if got, want := weir.ask(t, q)[0], theirs.ask(t, q)[0]; !same(got, want) {
			t.Errorf("request %d: weir says %v, Gubernator %v", i, got, want)
		}
	}
	weir.ask(t)
	many := &guber.GetRateLimitsReq{Requests: slices.Repeat([]*guber.RateLimitReq{{}}, 1001)}
	_, got := weir.GetRateLimits(t.Context(), many)
	_, want := theirs.GetRateLimits(t.Context(), many)
	if want == nil || status.Convert(got).String() != status.Convert(want).String() {
		t.Errorf("1,001 requests: weir says %v, Gubernator %v", got, want)
	}
	if h, err := weir.HealthCheck(t.Context(), &guber.HealthCheckReq{}); h.GetStatus() != guber.Healthy || h.GetPeerCount() != 1 {
		t.Errorf("HealthCheck: %v, %v", h, err)
	}
	if _, err := weir.LiveCheck(t.Context(), &guber.LiveCheckReq{}); err != nil {
		t.Errorf("LiveCheck: %v", err)
	}
}

// Both products give quota back at the same times. Every call is a second away from such a time.
func TestTimePasses(t *testing.T) {
	theirs, weir := startGubernator(t), startWeir(t, 1)[0]
	requests := []*guber.RateLimitReq{
		{Name: "window", UniqueKey: "k", Hits: 2, Limit: 3, Duration: 3000},
		{Name: "leaky", UniqueKey: "k", Hits: 3, Limit: 3, Duration: 15_000, Algorithm: guber.Algorithm_LEAKY_BUCKET},
	}
	began := time.Now()
	for step := range 4 {
		time.Sleep(time.Until(began.Add(time.Duration(step) * 2 * time.Second)))
		got, want := weir.ask(t, requests...), theirs.ask(t, requests...)
		for i := range requests {
			if !same(got[i], want[i]) {
				t.Errorf("%s after %d s: weir says %v, Gubernator %v", requests[i].GetName(), 2*step, got[i], want[i])
			}
		}
	}
}

func TestJSON(t *testing.T) {
	theirs, weir := startGubernator(t), startWeir(t, 1)[0]
	for _, body := range []string{
		`{"requests":[{"name":"a","uniqueKey":"k","hits":"1","limit":"10","duration":"4","behavior":"DURATION_IS_GREGORIAN"}]}`,
		`{"requests":[{"name":"a","unique_key":"k","hits":50,"limit":10,"duration":4,"behavior":37,"algorithm":0,"new":1},{}]}`,
		`{"requests":[{"name":"a","unique_key":"k","limit":10,"duration":4,"behavior":12,"metadata":{"a":"b"},"created_at":"0"}]}`,
		`{}`,
		`{"requests":[{}` + strings.Repeat(",{}", 1000) + `]}`,
	} {
		got, want := weir.post(t, body), theirs.post(t, body)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%.200s\nweir:       %v\nGubernator: %v", body, got, want)
		}
	}
}

func (s *server) post(t *testing.T, body string) (answer map[string]any) {
	client := http.Client{Timeout: patience}
	a, err := client.Post("http://"+s.http+"/v1/GetRateLimits", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.Body.Close() }()
	if err := json.NewDecoder(a.Body).Decode(&answer); err != nil {
		t.Fatal(err)
	}
	answer["HTTP"] = a.Status + " " + a.Header.Get("Content-Type")
	return answer
}

func TestCountsSurviveARollingRestart(t *testing.T) {
	nodes := startWeir(t, 3)
	var requests []*guber.RateLimitReq
	for i := range 200 {
		requests = append(requests, &guber.RateLimitReq{
			Name: "n", UniqueKey: fmt.Sprint(i), Hits: 1, Limit: 10, Duration: 86_400_000, Algorithm: guber.Algorithm(i % 2),
		})
	}
	first := nodes[0].ask(t, requests...)
	for restarts, s := range nodes {
		process.Stop(syscall.SIGTERM, s.node)
		s.node.Launch(binaries.Of(t, root))
		settle(t, nodes)
		for i, got := range s.ask(t, requests...) {
			moved := time.Duration(got.GetResetTime()-first[i].GetResetTime()) * time.Millisecond
			if want := int64(8 - restarts); got.GetRemaining() != want || i%2 == 0 && moved.Abs() > time.Second {
				t.Fatalf("key %d after %d restarts: %v, want %d remaining; at first %v", i, restarts+1, got, want, first[i])
			}
		}
	}
}
