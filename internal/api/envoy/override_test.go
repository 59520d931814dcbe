package envoy_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/fromenvoy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// overriding returns the statuses of calls to /json, one for each address, that bring a limit of 2 an hour.
func overriding(t *testing.T, n *apitest.Node, addresses ...string) string {
	t.Helper()
	var got []string
	for _, address := range addresses {
		got = append(got, n.Do(t, "POST", "/json", `{"domain":"edge","descriptors":[{"entries":[{"key":"remote_address","value":"`+
			address+`"}],"limit":{"requests_per_unit":2,"unit":"HOUR"}}]}`).Status[:3])
	}
	return strings.Join(got, " ")
}

func TestOverrideReplacesOnlyTheDomainsPolicies(t *testing.T) {
	bubble.Run(t, testOverrideReplacesOnlyTheDomainsPolicies)
}

func testOverrideReplacesOnlyTheDomainsPolicies(t *testing.T) {
	const once = "limits: [{algorithm: fixed_window, rate: 1/h}]}\n"
	n := apitest.Open(t, "domain: edge\npolicies:\n  - {name: own, key: [], "+once,
		"domain: '*'\npolicies:\n  - {name: cap, match: {client_ip: 203.0.113.0/24}, key: [], "+once)
	for path, body := range map[string]string{
		"/v1/lists/edge/bad":  `{"attribute":"client_ip","action":"block","entries":[{"value":"198.51.100.0/24"}]}`,
		"/v1/lists/edge/good": `{"attribute":"client_ip","action":"allow","entries":[{"value":"192.0.2.9"}]}`,
	} {
		if got := n.Do(t, "PUT", path, body); got.StatusCode != 200 {
			t.Fatalf("%s: status %d, %s", path, got.StatusCode, got.Text)
		}
	}
	for address, want := range map[string]string{
		"192.0.2.1": "200 200 429", "198.51.100.7": "429 429 429", "192.0.2.9": "200 200 200", "203.0.113.1": "200 429 429",
	} {
		if got := overriding(t, n, address, address, address); got != want {
			t.Errorf("%s: %s, want %s", address, got, want)
		}
	}
}

func TestOverrideInAnImportedDomainWithoutLimits(t *testing.T) {
	bubble.Run(t, testOverrideInAnImportedDomainWithoutLimits)
}

func testOverrideInAnImportedDomainWithoutLimits(t *testing.T) {
	for _, descriptors := range []string{"[]", "[{key: remote_address}]"} {
		imported := fromenvoy.Convert([]document.Source{{Name: "edge.yaml", Text: []byte("domain: edge\ndescriptors: " + descriptors)}}, false)
		if got := overriding(t, apitest.Open(t, string(imported.Text)), "::1", "::1", "::1"); got != "200 200 429" {
			t.Errorf("descriptors %s: %s, want 200 200 429", descriptors, got)
		}
	}
}
