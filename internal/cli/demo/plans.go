package demo

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/weir-io/weir/node/local"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

//go:embed plans.yaml
var planPolicies string

// subscribers are the customers of the plans. Each has some further fields in its record, and makes calls at a rate a second.
var subscribers = []struct {
	name, fields string
	rate         float64
}{
	{"Bluebird Labs", `"tier":"pro","month":{"day":17,"zone":"Europe/Berlin"}`, 4},
	{"Copperleaf", `"tier":"pro","limits":{"pro":{"budget":{"rate":"500000000/month"}}}`, 5},
	{"Driftwood Apps", `"grants":{"top-up-1":{"limit":"plan/budget","amount":5000000}}`, 2.5},
	{"Evergreen Search", `"month":{"day":5}`, 0.5},
}

func apiKey(subscriber int) string { return fmt.Sprint("sk-demo-", subscriber) }

// setUp applies the policies of the shop and of the plans, and writes the subscribers' records.
func setUp(ctx context.Context, cluster *local.Cluster) error {
	for _, policies := range []string{shopPolicies, planPolicies} {
		if _, err := cluster.Apply(ctx, cluster.Nodes[0], policies); err != nil {
			return err
		}
	}
	in := &weirv1.ChangeRecordsRequest{Actor: "demo"}
	for i, s := range subscribers {
		record := fmt.Appendf(nil, `{"domain":"llm","id":%q,"labels":{"name":%q},%s}`, apiKey(i), s.name, s.fields)
		in.Changes = append(in.Changes, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: record}})
	}
	call, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	if _, err := cluster.Nodes[0].Admin.ChangeRecords(call, in); err != nil {
		return err
	}
	return cluster.Agree(ctx)
}

// modelCall returns a request of a subscriber.
func (s *shop) modelCall(subscriber int) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "llm", Attributes: []*weirv1.Attribute{
		{Key: "api_key", Value: apiKey(subscriber)}, {Key: "client", Value: subscribers[subscriber].name},
		{Key: "tokens", Value: fmt.Sprint(200 + s.rng.IntN(1800))},
	}}
}
