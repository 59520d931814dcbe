package client

import (
	"fmt"
	"testing"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// BenchmarkRules times what a client does with a verdict and without one, by the number of policies. Each is for one tenant,
// and every other one has a condition that only nodes evaluate.
func BenchmarkRules(b *testing.B) {
	for _, size := range []int{10, 1000} {
		rules := &weirv1.GetRulesResponse{Domain: "d", Tag: 1}
		for i := range size {
			rules.Policies = append(rules.Policies, &weirv1.AppliedPolicy{
				Name: fmt.Sprint("p", i), Group: "d/g", Rank: uint32(i), Key: []string{"user"}, Match: map[string]string{"tenant": fmt.Sprint("t", i)},
				Partial: i%2 == 1, DependsOn: []string{"user"}[:i%2],
				Limits: []*weirv1.AppliedLimit{{Name: "1", Algorithm: "token_bucket", Limit: 1e9, Window: 1}},
			})
		}
		m := newMemory(newKnowledge())
		m.domain("d").setRules(rules, 1)
		var requests [10]Request
		var verdicts [10]Verdict
		for i := range requests {
			requests[i] = Request{Domain: "d", Attributes: []Attribute{{"tenant", fmt.Sprint("t", i)}, {"user", fmt.Sprint("u", i)}}}
			verdicts[i].LimitStatus = LimitStatus{
				Allowed: true, Policy: fmt.Sprint("p", i), LimitName: "1", Algorithm: "token_bucket", Limit: 1e9, Remaining: 1e9, Window: time.Second,
			}
		}
		b.Run(fmt.Sprint("verdict/policies=", size), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				m.learn(&requests[i%10], &verdicts[i%10], nil, 0)
			}
		})
		b.Run(fmt.Sprint("outage/policies=", size), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				m.decide(&requests[i%10], m.now())
			}
		})
	}
}
