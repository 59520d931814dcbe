package limiter_test

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// A batch of requests is decided by the policies in force. In a node the Decider is the
// cluster; here it is one store in this process.
func Example() {
	doc, err := document.Parse("shop.yaml", []byte(`
domain: shop
policies:
  - name: by-client
    key: [client]
    limits: [{name: pace, algorithm: fixed_window, rate: 1/minute}]
`))
	if err != nil {
		fmt.Println(err)
		return
	}
	inForce, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	if err != nil {
		fmt.Println(err)
		return
	}
	buckets := chargetest.New(0)
	l := limiter.New(limiter.Config{Policies: func() *policy.Snapshot { return inForce }, Decider: buckets, Keys: buckets, Clock: buckets})

	var b limiter.Batch
	for _, client := range []string{"ada", "ada", "bob"} {
		b.Requests = append(b.Requests, limiter.Request{Domain: "shop", Attributes: []policy.Attribute{{Key: "client", Value: client}}, Hits: 1})
	}
	l.Check(context.Background(), &b)
	for i := range b.Verdicts {
		v := &b.Verdicts[i]
		fmt.Println(b.Requests[i].Attributes[0].Value, v.Allowed, v.Limits[v.Deciding].RetryAfter)
	}
	// Output:
	// ada true 0s
	// ada false 1m0s
	// bob true 0s
}
