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

func TestRulesAndLossesOverHTTP(t *testing.T) { bubble.Run(t, testRulesAndLossesOverHTTP) }

func testRulesAndLossesOverHTTP(t *testing.T) {
	d := apitest.Open(t, "domain: d\npolicies: [{name: pace, key: [user], limits: [{rate: 100/h}]}]\n")
	var rules struct{ Tag uint64 }
	if err := json.Unmarshal([]byte(d.Do(t, http.MethodGet, "/v1/rules?domain=d", "").Text), &rules); err != nil {
		t.Fatal(err)
	}
	const check = `{"domain":"d","attributes":{"user":"a"},"describe":true}`
	for path, body := range map[string]string{"/v1/check": check, "/v1/check/batch": `{"requests":[` + check + `]}`} {
		for header, described := range map[string]bool{fmt.Sprint(rules.Tag): false, fmt.Sprint("7, x,", rules.Tag): false, "7": true, "": true} {
			got := d.Do(t, http.MethodPost, path, body, "Weir-Rules", header).Text
			if !strings.Contains(got, `"allowed":true`) || strings.Contains(got, fmt.Sprintf(`"rules":%d`, rules.Tag)) != described {
				t.Errorf("%s with the tags %q: got %s, want a description: %v", path, header, got, described)
			}
		}
	}
	for _, step := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{http.MethodGet, "/v1/rules?domain=d&tag=1", "", 200, `"name":"pace"`},
		{http.MethodGet, fmt.Sprint("/v1/rules?domain=d&tag=", rules.Tag), "", 200, `"unchanged":true}`},
		{http.MethodGet, "/v1/rules?domain=other", "", 200, `"domain":"other"`},
		{http.MethodGet, "/v1/rules", "", 400, "is not a name"},
		{http.MethodGet, "/v1/rules?domain=d&tag=abc", "", 400, "is not a tag"},
		{http.MethodGet, "/v1/rules?domian=d", "", 400, "the parameters are domain and tag"},
		{http.MethodPost, "/v1/loss", `{"domain":"d","first_age":9e9,"last_age":0}`, 200, "{}"},
		{http.MethodPost, "/v1/loss", `{"domain":"d","first_age":1,"last_age":2}`, 400, "more than first_age"},
	} {
		if got := d.Do(t, step.method, step.path, step.body); got.StatusCode != step.status || !strings.Contains(got.Text, step.want) {
			t.Errorf("%s %s: got %d %s, want %d with %s", step.path, step.body, got.StatusCode, got.Text, step.status, step.want)
		}
	}
}
