//go:build slow

package swarm

import (
	"fmt"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The buckets of borrowing refill by no token within an event. Each day has a cap of its own.
const (
	guaranteed = 200
	capBurst   = 4000
	poolCost   = 100
)

// borrowPolicies are added to domain other, whose quota is metered and so is held to the books. The limits are named by
// the day, so each event begins with new ones.
const borrowPolicies = `  - name: tenant
    key: [client, pool]
    limits: [{name: d%[1]s, algorithm: token_bucket, rate: %[2]d/366d, cost: {attribute: tokens}, borrow: pool}]
  - {name: pool, key: [pool], limits: [{name: d%[1]s, algorithm: token_bucket, rate: %[3]d/366d, cost: {attribute: tokens}}]}
`

// deniedByPool reports whether a verdict is a denial by one of borrowPolicies, which the ledger does not book.
func deniedByPool(v *weirv1.CheckResponse) bool {
	return v.GetPolicy() == "tenant" || v.GetPolicy() == "pool"
}

// askPool has a customer spend tokens under the day's cap, by a check or by a reservation that is settled. It returns
// the verdict if that allows.
func (s *swarm) askPool(place, customer int) *weirv1.CheckResponse {
	key, reserves := customerName(customer), s.random.IntN(2) == 0
	in, a := request("other", key, poolCost), s.account("other", key)
	if reserves {
		in = s.estimate("other", key, poolCost)
	}
	in.Attributes = append(in.Attributes, &weirv1.Attribute{Key: "pool", Value: s.today()})
	d, v := s.ask(place, in, a, poolCost)
	if v != nil && reserves {
		s.book(a, func(b *booking) { b.unsettled += poolCost })
		(&reservation{s, a, in, v.GetReservation(), d}).settle(poolCost)
	}
	// The monthly quota may be cold, which does not concern the cap.
	if v.GetBorrowed() && v.GetDegraded() && v.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_COLD {
		s.t.Errorf("a degraded verdict has borrowed: %v", v)
	}
	return v
}

// openPool applies the day's limits.
func (s *swarm) openPool() {
	s.run("policy", "apply", "--yes", "--force", s.File(otherDomain+fmt.Sprintf(borrowPolicies, s.today(), guaranteed, capBurst)))
	s.settle()
}

// borrow has one customer take all that the cap lends, while partitions move. Ten others must then get their guarantees,
// which fill the cap.
func (s *swarm) borrow() {
	s.openPool()
	const loud, lent = buyers - 1, capBurst / 2 / poolCost
	got := 0
	for i := range 2 * lent {
		if i == lent/2 {
			s.drain()
			s.settle()
		}
		if s.askPool(i%len(usualNodes), loud) != nil {
			got++
		}
	}
	if got != lent {
		s.t.Errorf("the loud customer got %d requests, want %d, which is half of the cap", got, lent)
	}
	for customer := range 11 {
		for i := range guaranteed/poolCost + 1 {
			v := s.askPool(s.anyNode().Place, loud-1-customer)
			if want := customer < 10 && i < guaranteed/poolCost; (v != nil) != want || v.GetBorrowed() {
				s.t.Errorf("request %d of quiet customer %d: got %v, want allowed = %v", i, customer, v, want)
			}
		}
	}
}

// borrowInSplit has customers ask on both sides of a split. Without a crash, no more than half of the cap is lent.
func (s *swarm) borrowInSplit() {
	s.openPool()
	borrowed := 0
	ask := func(times int) {
		for i := range times {
			if s.askPool(s.random.IntN(len(usualNodes)), buyers-1-i%3).GetBorrowed() {
				borrowed += poolCost
			}
		}
	}
	ask(9)
	time.Sleep(time.Second) // for the replicas
	mend := s.isolate(s.shuffled()[0])
	for range 8 {
		ask(3)
		time.Sleep(time.Second)
	}
	mend()
	s.extendFault()
	s.settle()
	ask(30)
	if borrowed == 0 || borrowed > capBurst/2 {
		s.t.Errorf("%d tokens were borrowed, want some, and at most %d", borrowed, capBurst/2)
	}
}
