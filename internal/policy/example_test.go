package policy_test

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

func ExampleSnapshot_Choose() {
	doc, err := document.Parse("shop.yaml", []byte(`
domain: shop
policies:
  - name: by-key
    key: [api_key]
    group: caller
    priority: 1
    limits: [{name: pace, algorithm: token_bucket, rate: 100/s}]
  - name: by-address
    key: [client_ip]
    group: caller
    limits: [{name: pace, algorithm: token_bucket, rate: 10/s}]
  - name: writes
    match: {method: [POST, PUT], path: /v1/orders/**}
    key: []
    limits: [{name: all, algorithm: sliding_window, rate: 1000/minute}]
`))
	if err != nil {
		fmt.Println(err)
		return
	}
	s, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	if err != nil {
		fmt.Println(err)
		return
	}
	var c policy.Choice
	s.Choose(policy.Facts{}, "shop", []policy.Attribute{{Key: "client_ip", Value: "192.0.2.7"}, {Key: "method", Value: "POST"}, {Key: "path", Value: "/v1/orders"}}, &c)
	for _, w := range c.Winners {
		fmt.Println(w.Policy.Name, w.Policy.Limits[0].Name)
	}
	// Output:
	// by-address pace
	// writes all
}
