package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const pricedPolicy = `domain: %s
policies:
  - {name: p, key: [client], %s, limits: [{algorithm: fixed_window, rate: 1000/month, cost: %s}]}
`

// A request without its cost is refused, or its row is marked, unless the policy or the caller says what it costs.
func TestARequestWithoutItsCost(t *testing.T) {
	const (
		metered, shadow = "meter: true", "meter: true, mode: shadow"
		one, weights    = "{attribute: in}", "{weights: {in: 2, out: 10}, unit: cents}"
		report, late    = `"report":true`, `"report":true,"age":5,"idempotency_key":"k"`
	)
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 2)
		site, watch := policySite{T: t, cluster: c}, weirv1.NewWatchClient(c.Nodes[1].Conn)
		for i, row := range []struct{ policy, cost, attribute, fields, want string }{
			{metered, one, "typo", `"peek":false`, "refused"},
			{metered, one, "typo", `"hits":1`, "refused"},
			{metered, weights, "typo", `"peek":false`, "refused"},
			{metered, one, "in", `"peek":false`, "7"},
			{metered, weights, "out", `"peek":false`, "70"},
			{metered, one, "typo", `"hits":2`, "2"},
			{metered, one, "typo", `"free":true`, ""},
			{metered, one, "typo", `"peek":true`, ""},
			{metered, one, "typo", `"refund":true`, ""},
			{metered, one, "typo", `"reserve":true`, "1"},
			{metered, "{attribute: in, required: false}", "typo", `"peek":false`, "1"},
			{metered, "{weights: {in: 2}, unit: cents, required: false}", "typo", report, "1"},
			{"meter: false", one, "typo", `"peek":false`, ""},
			{metered, one, "typo", report, "1 degraded"},
			{metered, weights, "typo", late, "1 degraded"},
			{metered, one, "typo", report + `,"requests":3,"hits":3`, "3 degraded"},
			{metered, one, "typo", report + `,"requests":3,"hits":9`, "9"},
			{metered, one, "in", late, "7"},
			{metered, "{weights: {in: 2, out: 10}, unit: cents, required: true}", "in", report, "14 degraded"},
			{shadow, one, "typo", `"peek":false`, "1 degraded"},
			{shadow, one, "in", `"peek":false`, "7"},
		} {
			domain := fmt.Sprint("d", i)
			c.Apply(c.Nodes[0], fmt.Sprintf(pricedPolicy, domain, row.policy, row.cost))
			body := fmt.Sprintf(`{"domain":%q,"attributes":{"client":"acme",%q:"7"},%s}`, domain, row.attribute, row.fields)
			if row.want == "refused" {
				site.visit("/v1/check", body, http.StatusBadRequest, "in: the attribute is missing", "required: false")
				row.want = ""
			} else {
				site.visit("/v1/check", body, http.StatusOK)
			}
			ledger, err := watch.GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: domain})
			got := ""
			for _, r := range ledger.GetRows() {
				got += strings.TrimSpace(fmt.Sprint(r.GetUsed(), " ", r.GetMark()))
			}
			if err != nil || got != row.want {
				t.Errorf("%+v: the ledger has %q, %v", row, got, err)
			}
		}
	})
}

// A reservation may lack its cost. Its row is marked if the settlement lacks it too.
func TestASettlementWithoutItsCost(t *testing.T) {
	const one, weights = "{attribute: in}", "{weights: {in: 2, out: 10}, unit: cents}"
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 2)
		limiter, watch := weirv1.NewLimiterClient(c.Nodes[0].Conn), weirv1.NewWatchClient(c.Nodes[1].Conn)
		for i, row := range []struct {
			cost, reserved, settled string
			amount                  uint32
			want                    string
		}{
			{one, "typo", "=", 0, "1 degraded"},
			{one, "typo", "typo", 5, "1 degraded"},
			{weights, "typo", "=", 0, "1 degraded"},
			{one, "typo", "in", 5, "5"},
			{one, "typo", "", 5, "5"},
			{weights, "typo", "out", 5, "50"},
			{one, "in", "=", 0, "7"},
			{"{attribute: in, required: false}", "typo", "=", 0, "1"},
		} {
			domain := fmt.Sprint("d", i)
			c.Apply(c.Nodes[0], fmt.Sprintf(pricedPolicy, domain, "meter: true", row.cost))
			attributes := []*weirv1.Attribute{{Key: "client", Value: "acme"}, {Key: row.reserved, Value: "7"}}
			verdict, err := limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: domain, Attributes: attributes, Reserve: true})
			if err == nil {
				costs := &weirv1.SettleCosts{Reservation: verdict.GetReservation(), Hits: map[string]uint32{row.settled: row.amount}}
				_, err = limiter.Settle(t.Context(), &weirv1.SettleRequest{Costs: costs})
			}
			if err != nil {
				t.Fatalf("%+v: %v", row, err)
			}
			ledger, err := watch.GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: domain})
			got := ""
			for _, r := range ledger.GetRows() {
				got += strings.TrimSpace(fmt.Sprint(r.GetUsed(), " ", r.GetMark()))
			}
			if err != nil || got != row.want {
				t.Errorf("%+v: the ledger has %q, %v", row, got, err)
			}
		}
	})
}
