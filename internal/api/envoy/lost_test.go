package envoy_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/test/bubble"
)

// caller returns a function that calls a new node with a document of domain edge. The call must succeed.
func caller(t *testing.T, document string) func(...*descriptor) *response {
	client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, document).Conn)
	return func(descriptors ...*descriptor) *response {
		t.Helper()
		r, err := client.ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: descriptors})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
}

func limited(d *descriptor, count uint32, unit typev3.RateLimitUnit) *descriptor {
	d.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: count, Unit: unit}
	return d
}

// Envoy sends a descriptor without entries if all its actions were skipped. Not even a policy
// without conditions applies to it.
func TestDescriptorWithoutEntries(t *testing.T) { bubble.Run(t, testDescriptorWithoutEntries) }

func testDescriptorWithoutEntries(t *testing.T) {
	call := caller(t, "domain: edge\npolicies: [{name: all, key: [], limits: [{algorithm: fixed_window, rate: 2/h}]}]")
	if got := told(call(of())); got != "OK: OK 0" {
		t.Errorf("alone: got %s, want OK: OK 0", got)
	}
	for _, want := range []string{
		"OK: OK 0, OK 1 2/HOUR, OK 0", "OK: OK 0, OK 0 2/HOUR, OK 0", "OVER_LIMIT: OK 0, OVER_LIMIT 0 2/HOUR, OK 0",
	} {
		if got := told(call(of(), of("a", "b"), hits(of(), 5))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// Large calls are decided together like others.
func TestManyDescriptorsAndEntries(t *testing.T) { bubble.Run(t, testManyDescriptorsAndEntries) }

func testManyDescriptorsAndEntries(t *testing.T) {
	for _, size := range []struct{ descriptors, entries int }{{65, 2}, {1000, 2}, {2, 31}, {2, 32}, {2, 256}} {
		call := caller(t, edge)
		descriptors := []*descriptor{of("generic_key", "hundred")}
		for i := range size.descriptors - 1 {
			more := slices.Repeat([]string{"a", "b"}, size.entries-2)
			descriptors = append(descriptors, of(append([]string{"generic_key", "two", "user", fmt.Sprint(i)}, more...)...))
		}
		for _, want := range []string{"OK 99 OK", "OK 98 OK", "OVER_LIMIT 98 OVER_LIMIT"} {
			r := call(descriptors...)
			s := r.GetStatuses()
			if len(s) != size.descriptors {
				t.Fatalf("%+v: %d statuses", size, len(s))
			}
			if got := fmt.Sprint(r.GetOverallCode(), s[0].GetLimitRemaining(), s[len(s)-1].GetCode()); got != want {
				t.Errorf("%+v: got %s, want %s", size, got, want)
			}
		}
	}
}

// A client of Envoy can make a call large, and an error would let its request pass.
func TestCallBeyondTheBoundsIsOverTheLimit(t *testing.T) {
	bubble.Run(t, testCallBeyondTheBoundsIsOverTheLimit)
}

func testCallBeyondTheBoundsIsOverTheLimit(t *testing.T) {
	call := caller(t, edge)
	for want, descriptors := range map[string][]*descriptor{
		"1000 descriptors": slices.Repeat([]*descriptor{of("a", "b")}, 1001),
		"256 entries":      {of(slices.Repeat([]string{"a", "b"}, 257)...)},
		"1048576 bytes":    {of("odd", strings.Repeat("x", bounds.MaxMessage))},
	} {
		if r := call(descriptors...); told(r) != "OVER_LIMIT: " || !strings.Contains(string(r.GetRawBody()), want) {
			t.Errorf("more than %s: got %s with the body %q", want, told(r), r.GetRawBody())
		}
	}
}

// A descriptor that cannot be decided fails a call only while the others have room.
func TestFaultyDescriptorLeavesOtherLimitsInForce(t *testing.T) {
	bubble.Run(t, testFaultyDescriptorLeavesOtherLimitsInForce)
}

func testFaultyDescriptorLeavesOtherLimitsInForce(t *testing.T) {
	client := rlsv3.NewRateLimitServiceClient(apitest.Open(t, edge).Conn)
	in := &request{Domain: "edge", Descriptors: []*descriptor{
		of(), limited(of("a", "b"), 1, typev3.RateLimitUnit_UNKNOWN), of("odd", "x"),
	}}
	_, err := client.ShouldRateLimit(t.Context(), in)
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "descriptors[1].limit") {
		t.Errorf("with room: %v, want INVALID_ARGUMENT for descriptors[1].limit", err)
	}
	r, err := client.ShouldRateLimit(t.Context(), in)
	if want := "OVER_LIMIT: OK 0, OK 0, OVER_LIMIT 0 1/HOUR"; err != nil || told(r) != want {
		t.Errorf("without room: got %s, %v; want %s", told(r), err, want)
	}
}

func TestOverridesOfDifferentUnitsCountApart(t *testing.T) {
	bubble.Run(t, testOverridesOfDifferentUnitsCountApart)
}

func testOverridesOfDifferentUnitsCountApart(t *testing.T) {
	call := caller(t, edge)
	second, day := limited(of("u", "w"), 100, typev3.RateLimitUnit_SECOND), limited(of("u", "w"), 3, typev3.RateLimitUnit_DAY)
	for _, want := range []string{"OK: OK 99 100/SECOND, OK 2 3/DAY", "OK: OK 98 100/SECOND, OK 1 3/DAY"} {
		if got := told(call(second, day)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got := call(day).GetStatuses()[0].GetCurrentLimit().GetName(); got != "" {
		t.Errorf("an override has the name %q, want none", got)
	}
}

// Policies that were written for other front ends apply to Envoy's remote_address and :path.
func TestAddressesAndPaths(t *testing.T) { bubble.Run(t, testAddressesAndPaths) }

func testAddressesAndPaths(t *testing.T) {
	call := caller(t, `domain: edge
policies:
  - {name: network, key: [{client_ip: ipv6/64}], limits: [{algorithm: fixed_window, rate: 1/h}]}
  - {name: login, match: {path: /login}, key: [], limits: [{algorithm: fixed_window, rate: 1/h}]}
`)
	for _, tt := range []struct{ key, value, want string }{
		{"remote_address", "2001:db8::1", "OK"},
		{"remote_address", "2001:db8::2", "OVER_LIMIT"},
		{"remote_address", "2001:db8:1::1", "OK"},
		{":path", "/login", "OK"},
		{":path", "/login?next=1", "OVER_LIMIT"},
		{":path", "/%6cogin", "OVER_LIMIT"},
		{"path", "/login?next=1", "OK"}, // as envoyproxy/ratelimit compares it
	} {
		if got := call(of(tt.key, tt.value)).GetOverallCode().String(); got != tt.want {
			t.Errorf("%s=%s: got %s, want %s", tt.key, tt.value, got, tt.want)
		}
	}
}

func TestNameAndBodyOfAPolicy(t *testing.T) { bubble.Run(t, testNameAndBodyOfAPolicy) }

func testNameAndBodyOfAPolicy(t *testing.T) {
	r := caller(t, `domain: edge
policies:
  - name: per-ip
    labels: {envoy.name: per ip}
    key: []
    limits: [{algorithm: fixed_window, rate: 0/h}]
    response: {body: "{}", content_type: application/json}
`)(of("a", "b"))
	h := r.GetResponseHeadersToAdd()[0]
	got := fmt.Sprintf("%s, %s: %s, %s", r.GetStatuses()[0].GetCurrentLimit().GetName(), h.GetKey(), h.GetValue(), r.GetRawBody())
	if want := "per ip, Content-Type: application/json, {}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A client must not get around a pattern by a value that weir replaces by its hash.
func TestPatternsFitLongAndInvalidValues(t *testing.T) {
	bubble.Run(t, testPatternsFitLongAndInvalidValues)
}

func testPatternsFitLongAndInvalidValues(t *testing.T) {
	long := strings.Repeat("ü", 3000)
	n := apitest.Open(t, `domain: edge
policies:
  - {name: admin, match: {url: ["/admin**", "**.zip"]}, key: [url], limits: [{algorithm: fixed_window, rate: 1/h}]}
  - {name: one, match: {url: "`+envoyattr.Value("url", long)+`"}, key: [], limits: [{algorithm: fixed_window, rate: 7/h}]}
`)
	for _, tt := range []struct{ value, want string }{
		{"/admin?" + long, "OK: OK 0 1/HOUR"},
		{"/admin?" + long, "OVER_LIMIT: OVER_LIMIT 0 1/HOUR"},
		{"/admin?" + long + "x" + long, "OK: OK 0 1/HOUR"},
		{"/admin?" + long + "y" + long, "OK: OK 0 1/HOUR"},
		{long + "a.zip", "OK: OK 0 1/HOUR"},
		{"/admin@@", "OK: OK 0 1/HOUR"},
		{"@@.zip", "OK: OK 0 1/HOUR"},
		{"/other?" + long, "OK: OK 0"},
		{long, "OK: OK 6 7/HOUR"},
	} {
		in, err := proto.Marshal(&request{Domain: "edge", Descriptors: []*descriptor{of("url", tt.value)}})
		if err != nil {
			t.Fatal(err)
		}
		in = bytes.ReplaceAll(in, []byte("@@"), []byte("\xff\xfe")) // generated code writes only UTF-8
		out, err := n.Raw(t.Context(), "/"+envoy.ServiceName+"/ShouldRateLimit", in)
		var got response
		if err != nil || proto.Unmarshal(out, &got) != nil || told(&got) != tt.want {
			t.Errorf("%.20q: got %s, %v; want %s", tt.value, told(&got), err, tt.want)
		}
	}
}
