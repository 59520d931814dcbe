package integration

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const globalWallet = `domain: shop
policies:
  - {name: wallet, global: true, key: [client], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}
  - {name: here, key: [client], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}
`

func TestRegionsTellOfAGrantThatOneLacks(t *testing.T) {
	bubble.Run(t, testRegionsTellOfAGrantThatOneLacks)
}

func testRegionsTellOfAGrantThatOneLacks(t *testing.T) {
	eu, us := startRegion(t, "eu", 1), startRegion(t, "us", 1)
	eu.Apply(eu.Nodes[0], globalWallet)
	joinRegions(t, eu, us)
	us.Apply(us.Nodes[0], globalWallet)
	eu.shows(t, "/metrics", "", `weir_region_differing_domains{peer_region="us"} 0`)
	grant := func(r *testRegion, client, limit string) {
		fields := `{"domain":"shop","id":"` + client + `","grants":{"` + limit + `":{"limit":"` + limit + `/credit","amount":500}}}`
		change := &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(fields)}}
		if _, err := r.Nodes[0].Admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{change}}); err != nil {
			t.Fatal(err)
		}
	}
	grant(eu, "ann", "wallet")
	grant(us, "bob", "wallet") // both regions have given the same amount
	eu.shows(t, "/v1/regions", "", `"differing_domains":["shop"]`)
	us.shows(t, "/v1/regions", "", `"differing_domains":["shop"]`)

	grant(eu, "ann", "here")
	grant(us, "ann", "wallet")
	grant(eu, "bob", "wallet")
	eu.shows(t, "/v1/regions", "", `"differing_domains":[]`)
}
