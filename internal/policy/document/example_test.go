package document_test

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy/document"
)

func ExampleParse() {
	_, err := document.Parse("shop.yaml", []byte(`
domain: shop
policies:
  - name: per-client
    match: {tier: 1}
    key: [client]
    limits:
      - {algorithm: token_bucket, rate: 0.5/s}
`))
	fmt.Println(err)
	// Output:
	// shop.yaml:5:19: policies[0].match.tier: 1 is a number, not a string: quote it: "1"
	// shop.yaml:8:41: policies[0].limits[0].rate: "0.5/s" is not a rate: COUNT is a whole number; write 1/2s
}

func ExampleDiff() {
	parse := func(rate string) *document.Document {
		d, err := document.Parse("shop.yaml", []byte("domain: shop\npolicies:\n  - {name: cap, key: [], limits: [{name: pace, algorithm: sliding_window, rate: "+rate+"}]}\n"))
		if err != nil {
			panic(err)
		}
		return d
	}
	for _, e := range document.Diff(parse("100/s"), parse("200/s")) {
		fmt.Println(e.Domain, e.Policy, e.Changes)
	}
	// Output: shop cap [limits[pace].rate: 100/s -> 200/s]
}
