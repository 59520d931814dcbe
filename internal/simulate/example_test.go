package simulate_test

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/simulate"
)

func Example() {
	doc, err := document.Parse("policies.yaml", []byte(`
domain: site
policies:
  - name: per-address
    key: [client_ip]
    limits: [{algorithm: sliding_log, rate: 2/1m}]
`))
	if err != nil {
		fmt.Println(err)
		return
	}
	sim, err := simulate.New([]*document.Document{doc}, nil, 16<<20)
	if err != nil {
		fmt.Println(err)
		return
	}
	at := time.Date(2026, 3, 4, 10, 0, 0, 0, time.UTC)
	for range 3 {
		sim.Step(simulate.Request{Domain: "site", Attributes: []policy.Attribute{{Key: "client_ip", Value: "203.0.113.7"}}, Time: at.UnixNano()})
		at = at.Add(10 * time.Second)
	}
	r := sim.Result(1)
	fmt.Printf("%d requests, %d denied, most of %s\n", r.Requests, r.Denied, r.Policies[0].MostDenied[0].Key)
	// Output: 3 requests, 1 denied, most of client_ip=203.0.113.7
}
