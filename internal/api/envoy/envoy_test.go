package envoy_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

// edge is what the calls of the tests are limited by.
const edge = `domain: edge
policies:
  - {name: second, match: {generic_key: second}, key: [], limits: [{algorithm: fixed_window, rate: 50/s}]}
  - {name: minute, match: {generic_key: minute}, key: [], limits: [{algorithm: fixed_window, rate: 20/m}]}
  - {name: hour, match: {generic_key: hour}, key: [], limits: [{algorithm: fixed_window, rate: 10/h}]}
  - {name: two, match: {generic_key: two}, key: [user], limits: [{algorithm: fixed_window, rate: 2/h}]}
  - {name: hundred, match: {generic_key: hundred}, key: [], limits: [{algorithm: fixed_window, rate: 100/h}]}
  - {name: fifteen, match: {generic_key: fifteen}, key: [], limits: [{algorithm: fixed_window, rate: 15/h}]}
  - {name: shared, match: {file: files/**}, key: [], limits: [{algorithm: fixed_window, rate: 10/h}]}
  - {name: each, match: {doc: files/**}, key: [doc], limits: [{algorithm: fixed_window, rate: 10/h}]}
  - {name: trial, match: {generic_key: trial}, key: [], mode: shadow, limits: [{algorithm: fixed_window, rate: 3/m}]}
  - {name: ninety, match: {generic_key: ninety}, key: [], limits: [{algorithm: fixed_window, rate: 20/90s}]}
  - {name: week, match: {generic_key: week}, key: [], limits: [{algorithm: fixed_window, rate: 20/7d}]}
  - {name: month, match: {generic_key: month}, key: [], limits: [{algorithm: fixed_window, rate: 20/30d}]}
  - {name: year, match: {generic_key: year}, key: [], limits: [{algorithm: fixed_window, rate: 20/365d}]}
  - {name: free, match: {generic_key: free}, key: [], limits: unlimited}
  - {name: odd, match: {odd: "*"}, key: [odd], limits: [{algorithm: fixed_window, rate: 1/h}]}
  - {name: priced, match: {generic_key: priced}, key: [], limits: [{algorithm: fixed_window, rate: 9/h, cost: {attribute: tokens}}]}
  - {name: address, match: {client_ip: "*"}, key: [client_ip], limits: [{algorithm: fixed_window, rate: 1/h}]}
`

type (
	request    = rlsv3.RateLimitRequest
	response   = rlsv3.RateLimitResponse
	descriptor = ratelimitv3.RateLimitDescriptor
)

// of returns a descriptor of entries, given as keys and values in turn.
func of(pairs ...string) *descriptor {
	d := &descriptor{}
	for i := 0; i < len(pairs); i += 2 {
		d.Entries = append(d.Entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: pairs[i], Value: pairs[i+1]})
	}
	return d
}

// hits returns d with hits of its own.
func hits(d *descriptor, n uint64) *descriptor {
	d.HitsAddend = wrapperspb.UInt64(n)
	return d
}

// onePerHour returns a descriptor with a limit of its own.
func onePerHour() *descriptor {
	d := of("a", "b")
	d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 1, Unit: typev3.RateLimitUnit_HOUR}
	return d
}

// told writes an answer as "CODE: CODE REMAINING COUNT/UNIT", a part for each descriptor.
func told(r *response) string {
	parts := []string{}
	for _, s := range r.GetStatuses() {
		part := fmt.Sprintf("%v %d", s.GetCode(), s.GetLimitRemaining())
		if l := s.GetCurrentLimit(); l != nil {
			part += fmt.Sprintf(" %d/%v", l.GetRequestsPerUnit(), l.GetUnit())
			if m := l.GetUnitMultiplier(); m != nil {
				part += fmt.Sprintf("x%d", m.GetValue())
			}
		}
		parts = append(parts, part)
	}
	return fmt.Sprintf("%v: %s", r.GetOverallCode(), strings.Join(parts, ", "))
}

// TestFacts checks the behaviour that Envoy's users rely on, with the client that is generated
// from Envoy's protocol files. Steps of one row share its counts.
func TestFacts(t *testing.T) { bubble.Run(t, testFacts) }

func testFacts(t *testing.T) {
	look := func(d *descriptor) *descriptor { return hits(d, 0) }
	back := func(d *descriptor, n uint64) *descriptor { d.IsNegativeHits = true; return hits(d, n) }
	own := func(d *descriptor) *descriptor {
		d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 2, Unit: typev3.RateLimitUnit_MINUTE}
		return d
	}
	per := func(n uint32, unit typev3.RateLimitUnit) *descriptor {
		d := own(of("a", "b"))
		d.Limit.Unit, d.Limit.UnitMultiplier = unit, wrapperspb.UInt32(n)
		return d
	}
	key := func(v string) *descriptor { return of("generic_key", v) }
	type step struct {
		times       int
		descriptors []*descriptor
		hits        uint32
		want        string // of the last time
	}
	one := func(times int, d *descriptor, want string) step { return step{times, []*descriptor{d}, 0, want} }
	for _, tt := range []struct {
		name  string
		steps []step
	}{
		{"a second", []step{one(1, key("second"), "OK: OK 49 50/SECOND")}},
		{"a minute", []step{one(20, key("minute"), "OK: OK 0 20/MINUTE"), one(1, key("minute"), "OVER_LIMIT: OVER_LIMIT 0 20/MINUTE")}},
		{"a refused call consumes nothing", []step{
			{10, []*descriptor{key("minute"), key("hour")}, 0, "OK: OK 10 20/MINUTE, OK 0 10/HOUR"},
			{5, []*descriptor{key("minute"), key("hour")}, 0, "OVER_LIMIT: OK 10 20/MINUTE, OVER_LIMIT 0 10/HOUR"},
		}},
		{"a shared wildcard", []step{one(10, of("file", "files/a.pdf"), "OK: OK 0 10/HOUR"), one(1, of("file", "files/b/c.csv"), "OVER_LIMIT: OVER_LIMIT 0 10/HOUR")}},
		{"a wildcard that is not shared", []step{one(10, of("doc", "files/a.pdf"), "OK: OK 0 10/HOUR"), one(1, of("doc", "files/b/c.csv"), "OK: OK 9 10/HOUR")}},
		{"shadow", []step{
			one(1, key("trial"), "OK: OK 2 3/MINUTE"), one(1, key("trial"), "OK: OK 1 3/MINUTE"),
			one(1, key("trial"), "OK: OK 0 3/MINUTE"), one(2, key("trial"), "OK: OK 0 3/MINUTE"),
		}},
		{"an override counts apart", []step{
			one(1, own(key("minute")), "OK: OK 1 2/MINUTE"), one(1, own(key("minute")), "OK: OK 0 2/MINUTE"),
			one(1, own(key("minute")), "OVER_LIMIT: OVER_LIMIT 0 2/MINUTE"), one(1, key("minute"), "OK: OK 19 20/MINUTE"),
		}},
		{"an override with a multiplier", []step{one(1, per(5, typev3.RateLimitUnit_MINUTE), "OK: OK 1 2/MINUTEx5")}},
		{"an override of a month", []step{one(1, per(1, typev3.RateLimitUnit_MONTH), "OK: OK 1 2/MONTH")}},
		{"an override of a year", []step{one(1, per(1, typev3.RateLimitUnit_YEAR), "OK: OK 1 2/YEAR")}},
		{"a refused call counts the hits that descriptors have of their own", []step{
			{1, []*descriptor{hits(key("hour"), 11), hits(key("hundred"), 30), key("minute")}, 0, "OVER_LIMIT: OVER_LIMIT 0 10/HOUR, OK 70 100/HOUR, OK 20 20/MINUTE"},
			one(1, look(key("hundred")), "OK: OK 70 100/HOUR"), one(1, look(key("minute")), "OK: OK 20 20/MINUTE"),
		}},
		{"hits of the call", []step{
			{1, []*descriptor{key("minute")}, 3, "OK: OK 17 20/MINUTE"},
			{1, []*descriptor{key("minute")}, 18, "OVER_LIMIT: OVER_LIMIT 17 20/MINUTE"},
		}},
		{"a look, and the cost with the response", []step{
			one(1, look(of("generic_key", "two", "user", "a")), "OK: OK 2 2/HOUR"), one(1, hits(of("generic_key", "two", "user", "a"), 1), "OK: OK 1 2/HOUR"),
			one(1, look(of("generic_key", "two", "user", "a")), "OK: OK 1 2/HOUR"), one(1, hits(of("generic_key", "two", "user", "a"), 1), "OK: OK 0 2/HOUR"),
			one(1, look(of("generic_key", "two", "user", "a")), "OK: OK 0 2/HOUR"), one(1, hits(of("generic_key", "two", "user", "a"), 1), "OVER_LIMIT: OVER_LIMIT 0 2/HOUR"),
			one(1, look(of("generic_key", "two", "user", "a")), "OVER_LIMIT: OVER_LIMIT 0 2/HOUR"),
		}},
		{"costs above what is left", []step{
			one(1, look(key("hundred")), "OK: OK 100 100/HOUR"), one(1, hits(key("hundred"), 70), "OK: OK 30 100/HOUR"),
			one(1, look(key("hundred")), "OK: OK 30 100/HOUR"), one(1, hits(key("hundred"), 70), "OVER_LIMIT: OVER_LIMIT 0 100/HOUR"),
			one(1, look(key("hundred")), "OVER_LIMIT: OVER_LIMIT 0 100/HOUR"),
		}},
		{"hits given back", []step{
			one(20, key("minute"), "OK: OK 0 20/MINUTE"), one(1, back(key("minute"), 3), "OK: OK 3 20/MINUTE"), one(1, back(key("minute"), 500), "OK: OK 20 20/MINUTE"),
		}},
		{"90 seconds", []step{one(1, key("ninety"), "OK: OK 19 20/SECONDx90")}},
		{"a week", []step{one(1, key("week"), "OK: OK 19 20/WEEK")}},
		{"a month", []step{one(1, key("month"), "OK: OK 19 20/MONTH")}},
		{"a year", []step{one(1, key("year"), "OK: OK 19 20/YEAR")}},
		{"unlimited", []step{one(1, key("free"), "OK: OK 4294967295")}},
		{"no rule", []step{one(1, of("nothing", "x"), "OK: OK 0")}},
		{"an empty value", []step{one(2, of("odd", ""), "OVER_LIMIT: OVER_LIMIT 0 1/HOUR")}},
		{"a long value", []step{one(2, of("odd", strings.Repeat("x", 3000)), "OVER_LIMIT: OVER_LIMIT 0 1/HOUR"), one(1, of("odd", strings.Repeat("x", 3001)), "OK: OK 0 1/HOUR")}},
		{"a cost that is no number", []step{
			{1, []*descriptor{key("minute"), of("generic_key", "priced", "tokens", "x")}, 0, "OVER_LIMIT: OK 0, OVER_LIMIT 0"},
			{1, []*descriptor{key("minute"), of("generic_key", "priced", "tokens", "2")}, 0, "OK: OK 19 20/MINUTE, OK 7 9/HOUR"},
		}},
		{"an address with a long zone", []step{one(2, of("client_ip", "fe80::1%"+strings.Repeat("x", 3000)), "OVER_LIMIT: OVER_LIMIT 0 1/HOUR")}},
		{"no address", []step{one(2, of("client_ip", "unknown"), "OVER_LIMIT: OVER_LIMIT 0 1/HOUR"), one(1, of("client_ip", "10.0.0.1"), "OK: OK 0 1/HOUR")}},
	} {
		bubble.Step(t, tt.name, func(t *testing.T) {
			client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, edge).Conn)
			for i, s := range tt.steps {
				var got *response
				for range s.times {
					var err error
					if got, err = client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: s.descriptors, HitsAddend: s.hits}); err != nil {
						t.Fatalf("step %d: %v", i, err)
					}
				}
				if told(got) != s.want {
					t.Errorf("step %d: got  %s\nwant %s", i, told(got), s.want)
				}
			}
		})
	}
}

func TestHeadersAndReset(t *testing.T) { bubble.Run(t, testHeadersAndReset) }

func testHeadersAndReset(t *testing.T) {
	n := apitest.Open(t, edge)
	client := rlsv3.NewRateLimitServiceClient(n.Conn)
	ask := func(times int, domain string, d ...*descriptor) *response {
		t.Helper()
		var r *response
		for range times {
			var err error
			if r, err = client.ShouldRateLimit(t.Context(), &request{Domain: domain, Descriptors: d}); err != nil {
				t.Fatal(err)
			}
		}
		return r
	}
	headers := func(r *response) string {
		var all []string
		for _, h := range r.GetResponseHeadersToAdd() {
			all = append(all, h.GetKey()+": "+h.GetValue())
		}
		return strings.Join(all, "\n")
	}
	r := ask(1, "edge", of("generic_key", "minute"), of("generic_key", "hour"))
	if got, want := headers(r), "RateLimit-Policy: \"hour\";q=10;w=3600\nRateLimit: \"hour\";r=9;t=2800;a=9;w=3240"; got != want {
		t.Errorf("allowed: got\n%s\nwant\n%s", got, want)
	}
	if got := r.GetStatuses()[0].GetDurationUntilReset().AsDuration(); got != 40*time.Second {
		t.Errorf("the minute is over in %v, want 40s", got)
	}
	if got := r.GetStatuses()[1].GetCurrentLimit().GetName(); got != "hour" {
		t.Errorf("the second limit has the name %q, want hour", got)
	}
	if got := told(ask(2, "elsewhere", onePerHour())); got != "OK: OK 0" {
		t.Errorf("an override in an unknown domain: got %s, want OK and no limit", got)
	}
	if got := headers(ask(20, "edge", of("generic_key", "minute"))); !strings.Contains(got, "\nRetry-After: 40") {
		t.Errorf("refused: got\n%s\nwant Retry-After: 40", got)
	}
	if got := headers(ask(1, "elsewhere", of("generic_key", "minute"))); got != "" {
		t.Errorf("an unknown domain: got\n%s", got)
	}
}

func TestBadCalls(t *testing.T) { bubble.Run(t, testBadCalls) }

func testBadCalls(t *testing.T) {
	n := apitest.Open(t, edge)
	client := rlsv3.NewRateLimitServiceClient(n.Conn)
	unit := of("a", "b")
	unit.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 2}
	ages := of("a", "b") // 585 years overflow 64 bits of nanoseconds
	ages.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 2, Unit: typev3.RateLimitUnit_YEAR, UnitMultiplier: wrapperspb.UInt32(585)}
	for _, tt := range []struct {
		name string
		in   *request
		want string
	}{
		{"no domain", &request{Descriptors: []*descriptor{of("a", "b")}}, "domain"},
		{"no descriptors", &request{Domain: "edge"}, "descriptors"},
		{"a limit of centuries", &request{Domain: "edge", Descriptors: []*descriptor{ages}}, "descriptors[0].limit"},
		{"a limit without a unit", &request{Domain: "edge", Descriptors: []*descriptor{unit}}, "descriptors[0].limit"},
	} {
		if _, err := client.ShouldRateLimit(t.Context(), tt.in); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want INVALID_ARGUMENT that says %q", tt.name, err, tt.want)
		}
	}
	if _, err := n.Raw(t.Context(), "/"+envoy.ServiceName+"/ShouldRateLimit", []byte{0x0a, 0xff}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a malformed message: %v, want INVALID_ARGUMENT", err)
	}
	why := errors.New("no table")
	starting := apitest.Open(t, edge)
	starting.Missing.Store(&why)
	if _, err := rlsv3.NewRateLimitServiceClient(starting.Conn).ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: []*descriptor{of("a", "b")}}); status.Code(err) != codes.Unavailable {
		t.Errorf("a node that starts: %v, want UNAVAILABLE", err)
	}
}

// Generated code can neither write nor read a value that is not UTF-8: Envoy sends what its client
// sent.
func TestValueThatIsNotUTF8(t *testing.T) { bubble.Run(t, testValueThatIsNotUTF8) }

func testValueThatIsNotUTF8(t *testing.T) {
	n := apitest.Open(t, edge)
	in, err := proto.Marshal(&request{Domain: "edge", Descriptors: []*descriptor{of("odd", "@@")}})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ value, want string }{
		{"\xff\xfe", "OK: OK 0 1/HOUR"}, {"\xff\xfe", "OVER_LIMIT: OVER_LIMIT 0 1/HOUR"}, {"\xff\xfd", "OK: OK 0 1/HOUR"},
	} {
		out, err := n.Raw(t.Context(), "/"+envoy.ServiceName+"/ShouldRateLimit", bytes.Replace(in, []byte("@@"), []byte(tt.value), 1))
		if err != nil {
			t.Fatal(err)
		}
		var got response
		if err := proto.Unmarshal(out, &got); err != nil || told(&got) != tt.want {
			t.Errorf("%q: %s, %v; want %s", tt.value, told(&got), err, tt.want)
		}
	}
}

// A key used up through gRPC is denied through Envoy, and the other way round.
func TestOneCount(t *testing.T) { bubble.Run(t, testOneCount) }

func testOneCount(t *testing.T) {
	n := apitest.Open(t, edge)
	client := rlsv3.NewRateLimitServiceClient(n.Conn)
	for _, first := range []string{"gRPC", "Envoy"} {
		ask := map[string]func() bool{
			"gRPC": func() bool {
				r, err := n.Client.Check(t.Context(), apitest.Request("edge", "generic_key", "two", "user", first))
				if err != nil {
					t.Fatal(err)
				}
				return r.GetAllowed()
			},
			"Envoy": func() bool {
				r, err := client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: []*descriptor{of("generic_key", "two", "user", first)}})
				if err != nil {
					t.Fatal(err)
				}
				return r.GetOverallCode() == rlsv3.RateLimitResponse_OK
			},
		}
		if one, two, three := ask[first](), ask[first](), ask[first](); !one || !two || three {
			t.Errorf("%s admitted other than 2", first)
		}
		for name, other := range ask {
			if other() {
				t.Errorf("used up through %s, %s still admits", first, name)
			}
		}
	}
}

// The other settings, in one service: legacy header fields, and refused calls that count.
func TestSettings(t *testing.T) { bubble.Run(t, testSettings) }

func testSettings(t *testing.T) {
	n := apitest.Open(t, edge)
	registry := prometheus.NewRegistry()
	client := serve(t, envoy.Config{Limiter: n.Limiter, Policies: n.Log.Policies, Headers: envoy.Legacy, CountRefused: true, Metrics: registry})
	var err error
	var r *response
	for range 16 {
		if r, err = client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: []*descriptor{of("generic_key", "fifteen"), of("generic_key", "minute"), of("generic_key", "trial")}}); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := told(r), "OVER_LIMIT: OVER_LIMIT 0 15/HOUR, OK 4 20/MINUTE, OK 0 3/MINUTE"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if h := r.GetResponseHeadersToAdd(); len(h) != 3 || h[0].GetKey() != "RateLimit-Limit" || h[0].GetValue() != "15" || h[1].GetValue() != "0" || h[2].GetValue() != "2800" {
		t.Errorf("header fields %v, want the limit of 15, 0 left and 2800 s", h)
	}
	want := `# HELP weir_envoy_hits_total Hits that Envoy asked for, by policy and state: total, within (within the limit), near (within it, but above 80 % of it), over (all hits of a refused request), shadow (a shadow policy would have refused them).
# TYPE weir_envoy_hits_total counter
weir_envoy_hits_total{domain="edge",policy="fifteen",state="near"} 3
weir_envoy_hits_total{domain="edge",policy="fifteen",state="over"} 1
weir_envoy_hits_total{domain="edge",policy="fifteen",state="total"} 16
weir_envoy_hits_total{domain="edge",policy="fifteen",state="within"} 15
weir_envoy_hits_total{domain="edge",policy="minute",state="total"} 16
weir_envoy_hits_total{domain="edge",policy="minute",state="within"} 16
weir_envoy_hits_total{domain="edge",policy="trial",state="near"} 1
weir_envoy_hits_total{domain="edge",policy="trial",state="shadow"} 13
weir_envoy_hits_total{domain="edge",policy="trial",state="total"} 16
weir_envoy_hits_total{domain="edge",policy="trial",state="within"} 3
`
	if err := testutil.GatherAndCompare(registry, strings.NewReader(want), "weir_envoy_hits_total"); err != nil {
		t.Error(err)
	}
}

// serve runs a service until the test ends, and returns a client of it.
func serve(t *testing.T, cfg envoy.Config) rlsv3.RateLimitServiceClient {
	t.Helper()
	server := grpc.NewServer(grpc.ForceServerCodecV2(grpccodec.New()))
	envoy.New(cfg).Register(server)
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return rlsv3.NewRateLimitServiceClient(apitest.Dial(t, l.Addr().String()))
}

// noOwner answers as a cluster does for fail_mode closed if no owner is in reach.
type noOwner struct{}

func (noOwner) Decide(_ context.Context, b *charge.Batch) {
	for i := range b.Statuses {
		b.Statuses[i] = bucket.Status{Degraded: bucket.Closed}
	}
}

func TestClosedWithoutOwnerIsOverTheLimit(t *testing.T) {
	bubble.Run(t, testClosedWithoutOwnerIsOverTheLimit)
}

func testClosedWithoutOwnerIsOverTheLimit(t *testing.T) {
	policies := apitest.New(t, edge).Log.Policies
	client := serve(t, envoy.Config{Limiter: limiter.New(limiter.Config{Policies: policies, Decider: noOwner{}}), Policies: policies})
	r, err := client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: []*descriptor{of("generic_key", "hour")}})
	if want := "OVER_LIMIT: OVER_LIMIT 0 10/HOUR"; err != nil || told(r) != want {
		t.Errorf("got %s, %v; want %s", told(r), err, want)
	}
}
