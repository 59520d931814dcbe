//go:build slow

package swarm

import (
	"context"
	"flag"

	"github.com/weir-io/weir/client"
)

var swarmHints = flag.Bool("hints", false, "the Go client of TestSwarm asks the owners of keys")

// newFailoverClient returns a Go client that asks the usual members in turn, with the default timeout.
func (s *swarm) newFailoverClient() *client.Client {
	var addrs []string
	for _, place := range usualNodes {
		addrs = append(addrs, s.machines[place].GRPCAddr)
	}
	options := []client.Option{client.WithRoundRobin()}
	if *swarmHints {
		options = append(options, client.WithAskOwner())
	}
	c, err := client.New(addrs, options...)
	s.Must(err)
	s.t.Cleanup(func() { s.Must(c.Close()) })
	return c
}

// checkWithFailover asks for hits through the Go client, which may send the check to several nodes.
func (s *swarm) checkWithFailover(domain, key string, cost int) {
	r := client.Request{Domain: domain}
	for _, a := range request(domain, key, cost).GetAttributes() {
		r.Attributes = append(r.Attributes, client.Attribute{Key: a.GetKey(), Value: a.GetValue()})
	}
	account, sent := s.account(domain, key), s.date()
	v, err := s.failover.Check(context.Background(), r)
	// A slow check may have been repeated, even if the verdict that won is exact.
	slow := s.date().Sub(sent) >= s.machines[0].ForwardTimeout/2
	d := &deal{estimate: cost, calls: []span{{sent, s.date()}}, troubled: err != nil || v.Degraded, late: slow, unanswered: err != nil}
	if v.Allowed {
		d.cost = cost
	}
	s.book(account, func(b *booking) {
		b.deals = append(b.deals, d)
		switch {
		case err != nil:
			b.unheard += len(usualNodes)
		case v.Allowed, v.DegradedReason == "closed":
		case slow: // owners do not remember denials, so each attempt counts as one
			b.denied, b.unheard = b.denied+1, b.unheard+len(usualNodes)-1
		default:
			b.denied++
		}
	})
}
