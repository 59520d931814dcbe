package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

// A key takes an edit of its policy over at its next request, and must not take a later change of its record for a part of it.
func TestAnEditOfUsageLeavesLaterTermsAlone(t *testing.T) {
	for usage, left := range map[string]uint64{"proportional": 1300, "as_is": 800, "reset": 2300} {
		bubble.Subtest(t, usage, func(t *testing.T) {
			s := newSeller(t, "2031-01-10")
			s.set("sk-1", `{"tier":"pro"}`)
			s.has("sk-1", 500, 500, 1000, "")
			s.has("sk-2", 50, 50, 100, "")
			text, _ := json.Marshal(fmt.Sprintf(plans, 2000))
			s.visit("/v1/policies", fmt.Sprintf(`{"documents":[{"text":%s}],"usage":%q}`, text, usage), http.StatusOK)
			s.agree()

			s.set("sk-1", `{"grants":{"pay":{"limit":"plan/budget","amount":300}}}`)
			s.has("sk-1", 0, left, 2300, "")
			s.set("sk-2", `{"tier":"pro"}`)
			s.has("sk-2", 0, 1950, 2000, "")
		})
	}
}

// A key with further attributes is idle between the edit and the grant, and no call of the admin API can reach it.
func TestAnEditOfUsageSwallowsNoGrant(t *testing.T) {
	const perModel = `{domain: api, clients: {attribute: api_key}, policies: [{name: plan, key: [api_key, model],
  limits: [{name: budget, algorithm: fixed_window, rate: %d/month}]}]}`
	const check = `{"domain":"api","attributes":{"api_key":"sk-1","model":"m"},%s}`
	for _, usage := range []string{"proportional", "as_is"} {
		bubble.Subtest(t, usage, func(t *testing.T) {
			s := newSeller(t, "2031-01-10")
			s.cluster.Apply(s.cluster.Nodes[0], fmt.Sprintf(perModel, 1000))
			s.agree()
			s.visit("/v1/check", fmt.Sprintf(check, `"hits":1000`), http.StatusOK)
			text, _ := json.Marshal(fmt.Sprintf(perModel, 2000))
			s.visit("/v1/policies", fmt.Sprintf(`{"documents":[{"text":%s}],"usage":%q}`, text, usage), http.StatusOK)
			s.set("sk-1", `{"grants":{"pay":{"limit":"plan/budget","amount":300}}}`)
			s.visit("/v1/check", fmt.Sprintf(check, `"peek":true`), http.StatusOK, `"limit":2300`, `"remaining":300`)
		})
	}
}

func TestAnOlderRecordDropsNoGrant(t *testing.T) { bubble.Run(t, testAnOlderRecordDropsNoGrant) }

func testAnOlderRecordDropsNoGrant(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"prepaid","grants":{"a":{"limit":"wallet/credit","amount":50}}}`)
	older := s.send(http.MethodGet, "sk-1", "", http.StatusOK)
	s.set("sk-1", `{"grants":{"b":{"limit":"wallet/credit","amount":20}}}`)
	s.send(http.MethodPut, "sk-1", older, http.StatusOK)
	s.has("sk-1", 0, 70, 70, "")

	s.skipTo("2031-03-10")
	s.set("sk-1", `{"note":"the grants are added up now"}`)
	s.send(http.MethodPut, "sk-1", older, http.StatusOK)
	s.has("sk-1", 0, 70, 70, "")
	s.send(http.MethodPut, "sk-1", s.send(http.MethodGet, "sk-1", "", http.StatusOK), http.StatusOK)
	s.has("sk-1", 0, 70, 70, "")
}

func TestTermsKeepThePeriodOfAQuota(t *testing.T) { bubble.Run(t, testTermsKeepThePeriodOfAQuota) }

func testTermsKeepThePeriodOfAQuota(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	override := func(rate string) string {
		return fmt.Sprintf(`{"overrides":{"pro":{"budget":{"rate":%q,"until":"2031-01-12T00:00:00Z"}}}}`, rate)
	}
	s.send(http.MethodPatch, "sk-1", override("2000/day"), http.StatusBadRequest, "overrides.pro.budget.rate", "period")
	s.set("sk-1", `{"tier":"pro","limits":{"pro":{"budget":{"rate":"5000/year"}}}}`)
	s.send(http.MethodPatch, "sk-1", override("2000/month"), http.StatusBadRequest, "period")
	s.set("sk-1", override("6000/year"))
	s.set("sk-1", `{"grants":{"pay":{"limit":"plan/budget","amount":5}}}`, "until 2032-01-01T00:00:00Z")
}

func TestOnlyAForcedResetRefillsABalance(t *testing.T) {
	bubble.Run(t, testOnlyAForcedResetRefillsABalance)
}

func testOnlyAForcedResetRefillsABalance(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"prepaid","grants":{"a":{"limit":"wallet/credit","amount":50}}}`)
	s.has("sk-1", 40, 10, 50, "")
	s.visit("/v1/keys/reset", `{"domain":"api","attributes":{"api_key":"sk-1"}}`, http.StatusBadRequest, "wallet/credit")
	s.visit("/v1/keys/reset", `{"domain":"api","attributes":{"api_key":"sk-1"},"policy":"wallet"}`, http.StatusBadRequest, "the 40 hits")
	s.visit("/v1/keys/reset", `{"domain":"api","attributes":{"api_key":"sk-1"},"force":true}`, http.StatusBadRequest, "policy")
	s.has("sk-1", 0, 10, 50, "")
	s.visit("/v1/keys/reset", `{"domain":"api","attributes":{"api_key":"sk-1"},"policy":"wallet","force":true}`, http.StatusOK)
	s.has("sk-1", 0, 50, 50, "")
}

func TestAnObjectRemovesNoText(t *testing.T) { bubble.Run(t, testAnObjectRemovesNoText) }

func testAnObjectRemovesNoText(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"pro","access":"block"}`)
	s.send(http.MethodPatch, "sk-1", `{"access":{}}`, http.StatusBadRequest, "access")
	s.send(http.MethodPatch, "sk-1", `{"tier":{"name":null}}`, http.StatusBadRequest, "tier")
}
