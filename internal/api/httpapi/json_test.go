package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestBodiesAsPeopleWriteThem(t *testing.T) { bubble.Run(t, testBodiesAsPeopleWriteThem) }

func testBodiesAsPeopleWriteThem(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	const mark, check = "\ufeff", `{"domain":"shop","attributes":{"client":"a"}}`
	for _, c := range []struct{ path, body, want string }{
		{"/v1/check", mark + check, `"allowed":true`},
		{"/v1/check", mark + `{,`, "at byte 5 "},
		{"/v1/check/batch", mark + `{"requests":[` + check + `]}`, `"allowed":true`},
		{"/v1/settle", mark + `{"hits":1}`, `"field":"reservation"`},
		{"/v1/settle", `{"costs":{"in":-1}}`, "-1 is negative"},
		{"/v1/settle", `{"costs":{"in":"5"}}`, `"field":"reservation"`},
		{"/v1/settle", `{"costs":{"in":"NaN"}}`, "is not a number"},
		{"/v1/settle", `{"hits":"5","costs":[]}`, `"field":"reservation"`},
		{"/v1/clients", `{"domain":"shop","id":"a","expires":"2127-01-31"}`, `"policy_version"`},
		{"/v1/clients", `{"domain":"shop","id":"a","grants":{"g":{"limit":"a/b","amount":1,"until":"soon"}}}`, "grants.g.until: "},
		{"/v1/settle", `{"reservation":5}`, "reservation: a JSON number does not belong here: write a base64 string"},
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

// Each body names the same key, so each check finds one hit less.
func TestChecksAsOtherLanguagesWriteThem(t *testing.T) {
	bubble.Run(t, testChecksAsOtherLanguagesWriteThem)
}

func testChecksAsOtherLanguagesWriteThem(t *testing.T) {
	n := apitest.Open(t, "{domain: d, policies: [{name: p, key: [user, paid], limits: [{algorithm: fixed_window, rate: 9/year}]}]}")
	for _, c := range []struct{ path, fields, want string }{
		{"/v1/check", `"attributes":{"user":"42","paid":"true"}`, `"remaining":8`},
		{"/v1/check", `"attributes":{"user":42,"paid":true,"team":null}`, `"remaining":7`},
		{"/v1/check", `"attributes":{"user":42.0,"paid":true},"hits":null,"limit":null,"peek":null`, `"remaining":6`},
		{"/v1/check", `"attributes":{"user":4.2e1,"paid":true},"hits":"2"`, `"remaining":4`},
		{"/v1/check", `"attributes":{"user":42,"paid":true},"hits":2.0`, `"remaining":2`},
		{"/v1/keys/inspect", `"attributes":{"user":42,"paid":true,"team":null}`, `"remaining":2`},
		{"/v1/explain", `"attributes":{"user":42.0,"paid":true,"team":null}`, `"remaining":2`},
		{"/v1/check", `"attributes":{"user":null,"paid":true}`, `"reason":"no_policy"`},
		{"/v1/check", `"attributes":[]`, `"reason":"no_policy"`},
		{"/v1/keys/inspect", `"attributes":[ ]`, `"buckets":[]`},
		{"/v1/check", `"attributes":{"user":1e999}`, `"field":"attributes.user"`},
		{"/v1/check", `"attributes":{"user":{"id":1}}`, `"field":"attributes.user"`},
	} {
		got := n.Do(t, http.MethodPost, c.path, `{"domain":"d",`+c.fields+"}")
		if !strings.Contains(got.Text, c.want) {
			t.Errorf("%s with %s: %s, want %s", c.path, c.fields, got.Text, c.want)
		}
	}
}
