package httpapi_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The verdicts that the HTTP server writes by hand are those of body.Verdict: every field,
// in its order, with the values that gRPC gives.
func TestHTTPVerdictIsItsBody(t *testing.T) { bubble.Run(t, testHTTPVerdictIsItsBody) }

func testHTTPVerdictIsItsBody(t *testing.T) {
	const exports = `domain: exports
policies:
  - {name: running, key: [client], limits: [{name: jobs, algorithm: concurrency, permits: 2}]}
  - {name: a-day, key: [client], limits: [{algorithm: sliding_window, rate: 3/day}]}
  - {name: watched, key: [client], mode: shadow, limits: [{name: few, algorithm: concurrency, permits: 1}]}
`
	d := apitest.Open(t, apitest.Shop, exports)
	permits := 0
	for _, check := range []string{
		`{"domain":"shop","attributes":{"client":"a","canary":"1"},"peek":true}`,
		`{"domain":"shop","attributes":{"client":"a"},"hits":100,"peek":true}`,
		`{"domain":"exports","attributes":{"client":"a"},"peek":true}`,
		`{"domain":"exports","attributes":{"client":"a"}}`,
		`{"domain":"exports","attributes":{"client":"a"}}`,
		`{"domain":"exports","attributes":{"client":"a"},"peek":true}`,
		`{"domain":"nowhere"}`,
	} {
		written := d.Do(t, http.MethodPost, "/v1/check", check).Text
		var v body.Verdict
		dec := json.NewDecoder(bytes.NewBufferString(written))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&v); err != nil {
			t.Fatalf("%s: %v\n%s", check, err, written)
		}
		if again := marshal(t, v); again != written {
			t.Errorf("%s:\n    written %sas a body %s", check, written, again)
		}
		permits += len(v.Permit)
		var asked struct {
			Domain     string
			Attributes map[string]string
			Hits       uint32
			Peek       bool
		}
		if err := json.Unmarshal([]byte(check), &asked); err != nil {
			t.Fatal(err)
		}
		if !asked.Peek {
			continue // a second check would find less
		}
		req := &weirv1.CheckRequest{Domain: asked.Domain, Hits: asked.Hits, Peek: true}
		for k, v := range asked.Attributes {
			req.Attributes = append(req.Attributes, &weirv1.Attribute{Key: k, Value: v})
		}
		resp, err := d.Client.Check(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		if same := marshal(t, body.OfCheck(resp)); same != written {
			t.Errorf("%s:\n  over HTTP %sover gRPC %s", check, written, same)
		}
	}
	if permits == 0 {
		t.Error("no verdict had a permit")
	}
}

func marshal(t *testing.T, v any) string {
	t.Helper()
	var b bytes.Buffer
	if err := json.NewEncoder(&b).Encode(v); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
