package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/api/apitest"
)

func TestBodiesAsPeopleWriteThem(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	const mark, check = "\ufeff", `{"domain":"shop","attributes":{"client":"a"}}`
	for _, c := range []struct{ path, body, want string }{
		{"/v1/check", mark + check, `"allowed":true`},
		{"/v1/check", mark + `{,`, "at byte 5 "},
		{"/v1/check/batch", mark + `{"requests":[` + check + `]}`, `"allowed":true`},
		{"/v1/settle", mark + `{"hits":1}`, `"field":"reservation"`},
		{"/v1/settle", `{"costs":{"in":-1}}`, "-1 is negative"},
		{"/v1/settle", `{"costs":{"in":"5"}}`, "costs: a JSON string does not belong here"},
		{"/v1/settle", `{"reservation":5}`, "reservation: a JSON number does not belong here: write a text in base64"},
		{"/v1/settle", `{"costs":{"in":1,"in":2}}`, "given twice"},
		{"/v1/explain", `{"domain":"shop","at":"2027-01-31 00:00:00Z"}`, `"at":"2027-01-31T00:00:00Z"`},
		{"/v1/explain", `{"domain":"shop","at":"2027-01-31"}`, "write date, time and zone"},
		{"/v1/explain", `{"domain":"shop","at":5}`, "at: a JSON number does not belong here"},
		{"/v1/clients", `{"domain":"shop","id":"a","updated":"x"}`, "write date, time and zone"},
		{"/v1/rollouts", `{"stages":[{"a":5}]}`, `{\\\"a\\\":5}`},
	} {
		if got := n.Do(t, http.MethodPost, c.path, c.body); !strings.Contains(got.Text, c.want) {
			t.Errorf("%s %q: %s, want %s", c.path, c.body, got.Text, c.want)
		}
	}
}
