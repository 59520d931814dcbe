package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

type response struct {
	Status, Error string
	Limit         int64 `json:"limit,string"`
	Remaining     int64 `json:"remaining,string"`
	ResetTime     int64 `json:"reset_time,string"`
}

func call(t *testing.T, method, url, body string) (code int, answer string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.Body.Close() }()
	text, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, string(text)
}

// ask sends requests, each given by the fields of its JSON object.
func ask(t *testing.T, url string, requests ...string) []response {
	t.Helper()
	code, text := call(t, http.MethodPost, url+"/v1/GetRateLimits", `{"requests":[{`+strings.Join(requests, "},{")+`}]}`)
	var all struct{ Responses []response }
	if err := json.Unmarshal([]byte(text), &all); err != nil || code != http.StatusOK || len(all.Responses) != len(requests) {
		t.Fatalf("status %d, %v: %.500s", code, err, text)
	}
	return all.Responses
}

func TestAnswers(t *testing.T) { bubble.Run(t, testAnswers) }

func testAnswers(t *testing.T) {
	const under, over = "UNDER_LIMIT", "OVER_LIMIT"
	type step struct {
		wait      time.Duration // before the request
		fields    string
		status    string
		remaining int64
		reset     time.Duration // from the first step; -1 for a reset_time of 0
	}
	const s, day = time.Second, 24 * time.Hour
	const midnight = 6400*s - time.Millisecond // the clock starts at 2023-11-14 22:13:20
	for limit, steps := range map[string][]step{
		`"limit":3,"duration":7000`: {
			{0, `"hits":0`, under, 3, 7 * s}, {s, `"hits":2`, under, 1, 8 * s}, {s, `"hits":2`, over, 1, 8 * s},
			{0, `"hits":1`, under, 0, 8 * s}, {0, `"hits":0`, over, 0, 8 * s}, {0, `"hits":-1`, under, 1, 8 * s},
			{7 * s, `"hits":1`, under, 2, 16 * s}, {0, `"hits":"9000000000"`, over, 2, 16 * s},
			{0, `"hits":5,"behavior":33`, over, 0, 16 * s}, {s, `"hits":1,"behavior":"RESET_REMAINING"`, under, 3, -1},
			{s, `"hits":1`, under, 2, 18 * s}, {0, `"hits":1,"algorithm":"LEAKY_BUCKET"`, under, 2, 11*s + 2333*time.Millisecond},
			{0, `"hits":"-9223372036854775808"`, under, 3, 18 * s},
		},
		`"limit":10,"burst":5,"duration":10000,"algorithm":1`: {
			{0, `"hits":5`, under, 0, 10 * s}, {0, `"hits":0`, under, 0, 10 * s}, {0, `"hits":1`, over, 0, 10 * s},
			{2 * s, `"hits":3`, over, 2, 10 * s}, {0, `"hits":3,"behavior":32`, over, 0, 12 * s},
			{0, `"hits":2,"behavior":8`, under, 3, 9 * s},
		},
		`"limit":2,"duration":2,"behavior":4`: {
			{0, `"hits":2`, under, 0, midnight}, {time.Hour, `"hits":1`, over, 0, midnight}, {time.Hour, `"hits":1`, under, 1, midnight + day},
		},
		`"limit":2,"duration":4,"behavior":4`:                {{0, `"hits":1`, under, 1, midnight + 16*day}},
		`"limit":30,"duration":4,"behavior":4,"algorithm":1`: {{0, `"hits":2`, under, 28, 2 * day}},
		`"duration":1000`:                               {{0, `"hits":1`, over, 0, s}},
		`"limit":5,"burst":-1,"algorithm":1`:            {{0, `"hits":1`, over, 0, 0}},
		`"limit":5`:                                     {{0, `"hits":1`, under, 4, time.Millisecond}},
		`"limit":"9223372036854775807","duration":1000`: {{0, `"hits":7`, under, 1<<63 - 8, s}},
	} {
		n := apitest.Open(t)
		began := n.Buckets.Now()
		for i, st := range steps {
			n.Buckets.Time.Add(int64(st.wait))
			got, reset := ask(t, n.URL, `"name":"n","uniqueKey":"k",`+limit+","+st.fields)[0], (began+int64(st.reset))/1e6
			if st.reset < 0 {
				reset = 0
			}
			if got.Status != st.status || got.Remaining != st.remaining || got.ResetTime != reset || got.Error != "" {
				t.Errorf("%s, step %d: %+v, want %s, %d remaining and a reset at %d", limit, i, got, st.status, st.remaining, reset)
			}
		}
	}
}

func TestAnyNamesAndKeysCountApart(t *testing.T) { bubble.Run(t, testAnyNamesAndKeysCountApart) }

func testAnyNamesAndKeysCountApart(t *testing.T) {
	long := strings.Repeat("x", 3000)
	var requests []string
	for _, name := range []string{"a", "a:leaky", "a b", "a_b", "größe", long + "1", long + "2", long[:58], long[:64]} {
		for _, key := range []string{"k", long + "1", long + "2"} {
			for algorithm := range 2 {
				requests = append(requests,
					fmt.Sprintf(`"name":%q,"unique_key":%q,"algorithm":%d,"hits":1,"limit":1,"duration":60000`, name, key, algorithm))
			}
		}
	}
	n := apitest.Open(t)
	for _, want := range []string{"UNDER_LIMIT", "OVER_LIMIT"} {
		for i, got := range ask(t, n.URL, requests...) {
			if got.Status != want || got.Error != "" {
				t.Errorf("%.100s: %+v, want %s", requests[i], got, want)
			}
		}
	}
}

func TestABadRequestLeavesItsNeighboursAlone(t *testing.T) {
	bubble.Run(t, testABadRequestLeavesItsNeighboursAlone)
}

func testABadRequestLeavesItsNeighboursAlone(t *testing.T) {
	n := apitest.Open(t)
	const named = `"name":"n","unique_key":"k",`
	for request, want := range map[string]string{
		`"name":"n"`:                                                   "field 'unique_key' cannot be empty",
		`"unique_key":"k"`:                                             "field 'namespace' cannot be empty",
		named + `"algorithm":2`:                                        "field 'algorithm'",
		named + `"duration":-1`:                                        "field 'duration'",
		named + `"duration":"9223372036854775807"`:                     "366 days",
		named + `"duration":6,"behavior":4`:                            "DURATION_IS_GREGORIAN",
		named + `"hits":5e9,"limit":6e9`:                               "field 'hits'",
		named + `"limit":1,"duration":1000,"burst":1e12,"algorithm":1`: "ten years",
	} {
		got := ask(t, n.URL, request, `"name":"good","unique_key":"k","hits":1,"limit":99,"duration":1000`)
		if !strings.Contains(got[0].Error, want) || got[1].Error != "" || got[1].Limit != 99 {
			t.Errorf("%s: %+v, want an error with %q for the first alone", request, got, want)
		}
	}
}

func TestBadCalls(t *testing.T) { bubble.Run(t, testBadCalls) }

func testBadCalls(t *testing.T) {
	n := apitest.Open(t)
	for body, want := range map[string]string{
		`{"requests":[{}` + strings.Repeat(",{}", 1000) + `]}`:    `400 {"code":11,`,
		`{"requests":[{}` + strings.Repeat(",{}", 300_000) + `]}`: `400 {"code":11,`,
		`{"requests":[{"hits":"many"}]}`:                          `400 {"code":3,`,
		strings.Repeat(" ", 1<<20+1):                              `413 {"code":8,`,
		"\ufeff{}":                                                `200 {"responses":[]}`,
	} {
		if code, text := call(t, http.MethodPost, n.URL+"/v1/GetRateLimits", body); !strings.HasPrefix(fmt.Sprint(code, " ", text), want) {
			t.Errorf("%.40s: %d %s, want %s", body, code, text, want)
		}
	}
	empty := string(protowire.AppendBytes([]byte{0x0a}, nil))
	for message, want := range map[string]codes.Code{
		"": codes.OK, strings.Repeat(empty, 1000): codes.OK, strings.Repeat(empty, 1001): codes.OutOfRange,
		"\x0a\x05": codes.InvalidArgument, "\x0a\x01\x18": codes.InvalidArgument, strings.Repeat(empty, 1<<19+1): codes.ResourceExhausted,
	} {
		if _, err := n.Raw(t.Context(), "/pb.gubernator.V1/GetRateLimits", []byte(message)); status.Code(err) != want {
			t.Errorf("%.20q of %d bytes: %v, want %v", message, len(message), err, want)
		}
	}
}

func TestANodeThatIsNotReady(t *testing.T) { bubble.Run(t, testANodeThatIsNotReady) }

func testANodeThatIsNotReady(t *testing.T) {
	n := apitest.Open(t)
	n.Missing.Store(new(errors.New("no quorum")))
	for route, want := range map[string]int{"GET /v1/HealthCheck": 503, "GET /v1/LiveCheck": 200, "POST /v1/GetRateLimits": 503} {
		method, path, _ := strings.Cut(route, " ")
		if code, text := call(t, method, n.URL+path, "{}"); code != want {
			t.Errorf("%s: %d %s, want %d", route, code, text, want)
		}
	}
}

func TestWithoutInlineLimitsTheCallFails(t *testing.T) {
	bubble.Run(t, testWithoutInlineLimitsTheCallFails)
}

func testWithoutInlineLimitsTheCallFails(t *testing.T) {
	n := nodetest.Start(t, 1, func(c *node.Config) { c.InlineLimits = false }).Nodes[0]
	code, text := call(t, http.MethodPost, "http://"+n.Addresses().HTTP+"/v1/GetRateLimits", `{"requests":[{"name":"n","unique_key":"k"}]}`)
	if code != http.StatusBadRequest || !strings.Contains(text, "inline_limits") {
		t.Errorf("%d %s, want 400 and the name of the setting", code, text)
	}
}

// The owner gets the requests of a call in their order, with all that their limits say.
func TestForwardedRequestsKeepTheirOrder(t *testing.T) {
	bubble.Run(t, testForwardedRequestsKeepTheirOrder)
}

func testForwardedRequestsKeepTheirOrder(t *testing.T) {
	c := nodetest.Start(t, 2)
	steps := []struct {
		fields    string
		remaining int64
	}{{`"hits":4`, 6}, {`"hits":7,"behavior":32`, 0}, {`"hits":-1`, 1}, {`"behavior":8`, 10}, {`"hits":3`, 7}}
	var requests []string
	for key := range 200 {
		for _, st := range steps {
			requests = append(requests, fmt.Sprintf(`"name":"n","unique_key":"%d","limit":10,"duration":86400000,%s`, key, st.fields))
		}
	}
	url, earliest := "http://"+c.Nodes[0].Addresses().HTTP, time.Now().Add(23*time.Hour+59*time.Minute).UnixMilli()
	for i, got := range ask(t, url, requests...) {
		if st := steps[i%len(steps)]; got.Remaining != st.remaining || got.Error != "" || st.remaining < 10 && got.ResetTime < earliest {
			t.Fatalf("%s: %+v, want %d remaining for a day", requests[i], got, st.remaining)
		}
	}
	if code, text := call(t, http.MethodGet, url+"/v1/HealthCheck", ""); !strings.Contains(strings.ReplaceAll(text, " ", ""), `"peer_count":2`) {
		t.Errorf("HealthCheck: %d %s, want 2 peers", code, text)
	}
}
