package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestReleaseAndReset(t *testing.T) { bubble.Run(t, testReleaseAndReset) }

func testReleaseAndReset(t *testing.T) {
	d := apitest.Open(t, "domain: d\npolicies: [{name: jobs, key: [user], limits: [{name: n, algorithm: concurrency, permits: 1}]}]\n")
	const key = `{"domain":"d","attributes":{"user":"a"}}`
	var v struct{ Permit string }
	if err := json.Unmarshal([]byte(d.Do(t, http.MethodPost, "/v1/check", key).Text), &v); err != nil {
		t.Fatal(err)
	}
	release := fmt.Sprintf(`{"permits":[%q]}`, v.Permit)
	var many strings.Builder
	for i := range 32 {
		fmt.Fprintf(&many, `"a%d":"b",`, i)
	}
	for _, step := range []struct {
		path, body string
		status     int
		want       string
	}{
		{"/v1/check", key, 200, `"allowed":false`},
		{"/v1/release", release, 200, `{"released":1}`},
		{"/v1/release", release, 200, `{"released":0}`},
		{"/v1/check", key, 200, `"allowed":true`},
		{"/v1/keys/reset?dry_run=true", key, 400, "no query"},
		{"/v1/check", key, 200, `"allowed":false`},
		{"/v1/keys/reset", key, 200, `{"limits":[{"policy":"jobs","limit_name":"n"}]}`},
		{"/v1/check", key, 200, `"allowed":true`},
		{"/v1/keys/reset", `{"domain":"other","attributes":null}`, 200, `{"limits":[]}`},
		{"/v1/keys/reset", `{"domain":"d","attributes":{"user":"a","user":"b"}}`, 400, "given twice"},
		{"/v1/keys/reset", `{"domain":"d","attributes":{"user":[1]}}`, 400, "not a string"},
		{"/v1/keys/reset", `{"domain":"d","attributes":{` + many.String() + `"a":"b"}}`, 400, "at most 32"},
		{"/v1/release", `{}`, 400, "missing"},
		{"/v1/release", `{"permits":"AQ=="}`, 400, "not a list"},
		{"/v1/release", `{"permits":["AQ=="]}`, 400, "permits[0]"},
		{"/v1/release", `{"permits":[` + strings.Repeat(`"`+v.Permit+`",`, 9999) + `"` + v.Permit + `"]}`, 200, `{"released":0}`},
		{"/v1/release", `{"permits":[` + strings.Repeat(`"",`, 10_000) + `""]}`, 400, "too many"},
	} {
		if got := d.Do(t, http.MethodPost, step.path, step.body); got.StatusCode != step.status || !strings.Contains(got.Text, step.want) {
			t.Errorf("%s %.80s: %d %s, want %d and %s", step.path, step.body, got.StatusCode, got.Text, step.status, step.want)
		}
	}
}
