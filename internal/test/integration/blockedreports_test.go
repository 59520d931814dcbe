package integration

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const blockedShop = `domain: shop
policies:
  - {name: after, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 1000/month}]}
  - {name: before, group: before, key: [user], meter: true, labels: {envoy.request_cost: any}, limits: [{algorithm: fixed_window, rate: 1000/month}]}
`

// An address may be blocked between a request and the report of its cost.
func TestUseThatWasServedIsBilledDespiteABlocklist(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], blockedShop)
		list := `{"domain":"shop","name":"bad","attribute":"client_ip","action":"block","entries":[{"value":"192.0.2.7"}]}`
		changes := []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: []byte(list)}}}
		if _, err := weirv1.NewAdminClient(c.Nodes[0].Conn).ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: changes}); err != nil {
			t.Fatal(err)
		}
		site := policySite{T: t, cluster: c}
		const check = `{"domain":"shop","attributes":{"client":"acme","client_ip":"192.0.2.7"},`
		site.visit("/v1/check", check+`"hits":1}`, http.StatusOK, `"blocked"`)
		site.visit("/v1/check", check+`"hits":20,"report":true}`, http.StatusOK, `"remaining":980`)
		site.visit("/v1/check", check+`"hits":300,"report":true,"idempotency_key":"k"}`, http.StatusOK, `"remaining":680`)
		const envoy = `{"domain":"shop","descriptors":[{"entries":[{"key":%q,"value":"acme"},{"key":"client_ip","value":"192.0.2.7"}]%s}]}`
		site.visit("/json", fmt.Sprintf(envoy, "client", ""), http.StatusTooManyRequests)
		site.visit("/json", fmt.Sprintf(envoy, "client", `,"hits_addend":5`), http.StatusTooManyRequests)
		site.visit("/json", fmt.Sprintf(envoy, "user", `,"hits_addend":5`), http.StatusTooManyRequests)
		site.visit("/v1/ledger?domain=shop&format=csv", "", http.StatusOK, ",325,hits,", "!before")
	})
}
