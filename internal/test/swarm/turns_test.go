//go:build slow

package swarm

import (
	"context"
	"fmt"
	"math/rand/v2"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// lanePolicy books the turns of the requests that name a lane. It has so much room that it does not deny them.
const lanePolicy = `  - name: lane
    group: lane
    key: [lane]
    limits: [{name: pace, algorithm: leaky_bucket, rate: 200/s, burst: 100000, cost: 1}, {algorithm: concurrency, permits: 10000, ttl: 1m, cost: 1}]
`

// bookTurn has a wallet wait in a lane that was just paused. It then gives the turn back, settles
// it, or leaves it as it is. The books must stay exact in each case.
func (s *swarm) bookTurn(random *rand.Rand) {
	ctx, cancel := context.WithTimeout(context.Background(), callTime)
	defer cancel()
	anyClient := func() weirv1.LimiterClient { return s.machines[random.IntN(len(usualNodes))].Limiter() }
	key, lane := walletKey(random.IntN(wallets)), &weirv1.Attribute{Key: "lane", Value: fmt.Sprint(random.IntN(20))}
	_, err := anyClient().Pause(ctx, &weirv1.PauseRequest{Domain: "plans", Attributes: []*weirv1.Attribute{lane}, Policy: "lane", Seconds: 30})
	if status.Code(err) == codes.InvalidArgument {
		s.t.Errorf("a pause is refused: %v", err)
	}
	const estimate = 100
	in, a := request("plans", key, estimate), s.account("plans", key)
	if random.IntN(2) == 0 {
		in = s.estimate("plans", key, estimate)
	}
	in.MaxWait, in.Attributes = 600, append(in.Attributes, lane)
	d, v := s.ask(random.IntN(len(usualNodes)), in, a, estimate)
	if v == nil {
		return
	}
	s.keepPermit(ctx, anyClient(), v)
	if err == nil && v.GetWait() == 0 && s.undisturbed(v) {
		s.t.Errorf("%s has its turn at once in a lane that is paused", key)
	}
	r := &reservation{s, a, in, v.GetReservation(), d}
	givesBack := len(v.GetTurn()) > 0 && random.IntN(2) == 0
	switch {
	case givesBack:
		s.turnsGivenBack.Add(1)
		r.token = v.GetTurn()
		s.book(a, func(*booking) { d.cost = 0 })
		s.owe(r.settlement(0))
	case in.GetReserve():
		cost := 1 + random.IntN(estimate)
		s.book(a, func(*booking) { d.cost = cost })
		s.owe(r.settlement(cost))
	}
}

// keepPermit renews the permit of a verdict, and releases it.
func (s *swarm) keepPermit(ctx context.Context, c weirv1.LimiterClient, v *weirv1.CheckResponse) {
	permit := v.GetPermit()
	for _, other := range v.GetOthers() {
		permit = append(permit, other.GetPermit()...) // only one limit has a permit
	}
	if len(permit) == 0 {
		return
	}
	renewed, err := c.Renew(ctx, &weirv1.RenewRequest{Permits: [][]byte{permit}})
	if err == nil && renewed.GetTtl() == 0 && s.undisturbed(v) {
		s.t.Error("a permit is lost without a fault")
	}
	_, _ = c.Release(ctx, &weirv1.ReleaseRequest{Permits: [][]byte{permit}}) // otherwise it expires
}

// undisturbed reports whether owners have given a verdict, on a day whose event loses nothing.
func (s *swarm) undisturbed(v *weirv1.CheckResponse) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !v.GetDegraded() && !s.suffered(s.today(), unsteady)
}

// refusedByLane reports whether the lane has denied a request, as a node does that cannot reach its owner. The wallet
// may then not have been asked.
func refusedByLane(v *weirv1.CheckResponse) bool {
	refused := v.GetPolicy() == "lane" && !v.GetAllowed()
	for _, other := range v.GetOthers() {
		refused = refused || (other.GetPolicy() == "lane" && !other.GetAllowed())
	}
	return refused
}
