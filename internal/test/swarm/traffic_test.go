//go:build slow

package swarm

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	buyers  = 100
	workers = 8
	// The first customers have a tight limit, so they get notices and denials.
	tightCustomers = 6
	tightLimit     = 1500
	// rejectedCustomer has a tighter one, and the receiver rejects every message that names it.
	rejectedCustomer = tightCustomers
	// callTime is long enough for a node that waits for a silent owner.
	callTime = 10 * time.Second
)

const otherDomain = `domain: other
policies:
  - {name: calls, key: [client], meter: true, limits: [{name: monthly, algorithm: fixed_window, rate: 10000000/month, cost: {attribute: tokens}}]}
`

func customerName(number int) string { return fmt.Sprint("c", number) }

// A gate stops the traffic while no request may be under way. It has a slot for each worker. A sync.RWMutex would not do,
// because virtual time does not advance while a goroutine waits for a mutex.
type gate chan struct{}

func (g gate) enter() { g <- struct{}{} }
func (g gate) leave() { <-g }

// close waits until all workers have left, and keeps them out until open is called.
func (g gate) close() {
	for range cap(g) {
		g.enter()
	}
}

func (g gate) open() {
	for range cap(g) {
		g.leave()
	}
}

// startTraffic has workers ask the usual members until the test ends, whether or not those run.
func (s *swarm) startTraffic(seed uint64) {
	s.failover = s.newFailoverClient()
	for w := range uint64(workers) {
		random := rand.New(rand.NewPCG(seed, 2+w))
		s.t.Cleanup(s.Repeat(func(context.Context) {
			s.gate.enter()
			if s.subscribed.Load() && random.IntN(5) == 0 {
				s.spend(random)
			}
			if s.subscribed.Load() && random.IntN(5) == 0 {
				s.spendCredit(random)
			}
			if s.subscribed.Load() && random.IntN(5) == 0 {
				s.bookTurn(random)
			}
			s.buy(random)
			s.gate.leave()
			time.Sleep(50 * time.Millisecond)
			if s.slowTraffic.Load() {
				time.Sleep(time.Second / 2)
			}
		}))
	}
}

// buy makes one random call of a random customer, and repeats one that has had no answer.
func (s *swarm) buy(random *rand.Rand) {
	place, domain, key := random.IntN(len(usualNodes)), "llm", customerName(random.IntN(buyers))
	if random.IntN(8) == 0 {
		domain = "other"
	}
	if random.IntN(8) == 0 {
		key = customerName(random.IntN(rejectedCustomer + 1))
	}
	switch cost := 1 + random.IntN(150); random.IntN(10) {
	case 0:
		s.check(place, domain, key, cost)
	case 1, 2:
		s.checkWithFailover(domain, key, cost)
	case 3:
		s.adjust(domain, key, cost)
	case 4:
		s.reserve(place, domain, key, 0).settle(cost)
	case 5:
		s.postpone(s.reserve(place, domain, key, 100), random.IntN(3))
	case 6:
		s.reserve(place, domain, key, 100).loseAnswer()
	default:
		s.reserve(place, domain, key, 100).settle(cost)
	}
	if call := s.nextCall(); call != nil {
		s.attempt(call, place, random.IntN(5) == 0)
	}
}

// request returns one that costs the same in every unit.
func request(domain, key string, cost int) *weirv1.CheckRequest {
	return apitest.Request(domain, "client", key, "tokens", fmt.Sprint(cost), "cents", fmt.Sprint(cost))
}

// ask books a request by its verdict, and returns its deal and the verdict if that allows. A named reservation that gets
// no answer is cancelled, so it may leave no hits.
func (s *swarm) ask(place int, in *weirv1.CheckRequest, a account, cost int) (*deal, *weirv1.CheckResponse) {
	sent := s.date()
	v, err := s.machines[place].Check(context.Background(), callTime, in)
	if refused(err) {
		return nil, nil
	}
	d := &deal{estimate: cost, calls: []span{{sent, s.date()}}, troubled: err != nil || v.GetDegraded()}
	d.late = d.troubled && s.date().Sub(sent) >= s.machines[place].ForwardTimeout/2
	cancelled := err != nil && in.GetReservationId() != ""
	d.unanswered = err != nil && !cancelled
	if v.GetAllowed() {
		d.cost = cost
	}
	s.book(a, func(b *booking) {
		b.deals = append(b.deals, d)
		switch {
		case cancelled:
			b.unheard++
		case err != nil:
			b.unanswered, b.unheard = b.unanswered+cost, b.unheard+1
		case v.GetAllowed(), deniedByPool(v):
		case refusedByLane(v):
			b.unheard++
		case v.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_CLOSED: // no node could ask the limit
		default:
			b.denied++
		}
	})
	if cancelled {
		s.owe(s.cancellation(d, in))
	}
	if !v.GetAllowed() {
		return d, nil
	}
	return d, v
}

// newDeal books a deal that has made no call yet.
func (s *swarm) newDeal(a account, estimate, cost int) *deal {
	d := &deal{estimate: estimate, cost: cost}
	s.book(a, func(b *booking) { b.deals = append(b.deals, d) })
	return d
}

func (s *swarm) account(domain, key string) account {
	a := account{domain: domain, period: s.today(), key: key, unit: "tokens"}
	if domain == "llm" {
		a.unit = s.unit
	}
	return a
}

// check asks a node for hits, and reports whether they are allowed.
func (s *swarm) check(place int, domain, key string, cost int) bool {
	_, v := s.ask(place, request(domain, key, cost), s.account(domain, key), cost)
	return v != nil
}

// A reservation is one that a client has not settled. The nil reservation was not allowed.
type reservation struct {
	swarm   *swarm
	account account
	request *weirv1.CheckRequest
	token   []byte
	deal    *deal
}

func (s *swarm) reserve(place int, domain, key string, estimate int) *reservation {
	in, a := s.estimate(domain, key, estimate), s.account(domain, key)
	d, v := s.ask(place, in, a, estimate)
	if v == nil {
		return nil
	}
	s.book(a, func(b *booking) { b.unsettled += estimate })
	return &reservation{s, a, in, v.GetReservation(), d}
}

// estimate returns the request of a reservation.
func (s *swarm) estimate(domain, key string, cost int) *weirv1.CheckRequest {
	in := request(domain, key, cost)
	in.Reserve, in.ReservationId = true, fmt.Sprint(rand.Uint64())
	return in
}

// loseAnswer cancels the reservation as a client does that has no token.
func (r *reservation) loseAnswer() {
	if r == nil || r.request.GetReservationId() == "" {
		return
	}
	r.close(0)
	r.swarm.owe(r.swarm.cancellation(r.deal, r.request))
}

// close books the real cost in place of the estimate.
func (r *reservation) close(cost int) {
	r.swarm.book(r.account, func(b *booking) { r.deal.cost, b.unsettled = cost, b.unsettled-r.deal.estimate })
}

// cancellation returns the call that cancels a reservation by its id.
func (s *swarm) cancellation(d *deal, reserve *weirv1.CheckRequest) *call {
	in := proto.CloneOf(reserve)
	in.Refund = true
	return adjustment(d, in)
}

// settle books the real cost, and sends it until a node has answered.
func (r *reservation) settle(cost int) {
	if r == nil {
		return
	}
	r.close(cost)
	r.swarm.owe(r.settlement(cost))
}

func (r *reservation) settlement(cost int) *call {
	repeated := false
	return &call{r.deal, func(ctx context.Context, c weirv1.LimiterClient) (doubts, error) {
		v, err := c.Settle(ctx, &weirv1.SettleRequest{Reservation: r.token, Hits: uint32(cost)})
		degraded := slices.ContainsFunc(v.GetLimits(), (*weirv1.SettledLimit).GetDegraded)
		cold := degraded && repeated // the answer has no reason
		repeated = repeated || !refused(err)
		return doubts{degraded, cold}, err
	}}
}

// refused reports whether a call has not reached its node.
func refused(err error) bool {
	return err != nil && strings.Contains(err.Error(), "connection refused")
}

// postpone leaves a reservation to a later event. By its fate it is settled then, settled now and again then, or never.
func (s *swarm) postpone(r *reservation, fate int) {
	if r == nil || fate == 2 {
		return
	}
	late := func() { r.settle(10) }
	if fate == 1 {
		r.settle(10)
		late = func() { s.owe(r.settlement(10)) }
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.late = append(s.late, late)
}

// adjust reports hits, or refunds them if cost is negative. An even cost is a late report of two requests.
// Its age is so small that it has the day of its call.
func (s *swarm) adjust(domain, key string, cost int) {
	in := request(domain, key, max(cost, -cost))
	in.Report, in.Refund, in.IdempotencyKey = cost > 0, cost < 0, fmt.Sprint(rand.Uint64())
	if cost > 0 && cost%2 == 0 {
		in.Attributes, in.Report, in.Age, in.Requests = request(domain, key, cost/2).GetAttributes(), false, 1e-6, 2
	}
	s.owe(adjustment(s.newDeal(s.account(domain, key), 0, cost), in))
}

func adjustment(d *deal, in *weirv1.CheckRequest) *call {
	return &call{d, func(ctx context.Context, c weirv1.LimiterClient) (doubts, error) {
		v, err := c.Check(ctx, in)
		return doubts{v.GetDegraded(), v.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD}, err
	}}
}

// A call is a part of a deal that may be repeated at any node.
type call struct {
	deal *deal
	send func(context.Context, weirv1.LimiterClient) (doubts, error)
}

// doubts are those of an answer. cold is set if the owner may have lacked its records of earlier calls.
type doubts struct{ degraded, cold bool }

func (s *swarm) owe(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owed = append(s.owed, c)
}

func (s *swarm) nextCall() (c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.owed) > 0 {
		c, s.owed = s.owed[0], s.owed[1:]
	}
	return c
}

// attempt sends a call to a node. The call is owed again if it fails, or if its answer is to be lost.
func (s *swarm) attempt(c *call, place int, loseAnswer bool) {
	ctx, cancel := context.WithTimeout(context.Background(), callTime)
	defer cancel()
	sent := s.date()
	answer, err := c.send(ctx, s.machines[place].Limiter())
	s.mu.Lock()
	c.deal.calls, c.deal.troubled = append(c.deal.calls, span{sent, s.date()}), c.deal.troubled || answer.degraded || err != nil
	c.deal.cold = c.deal.cold || answer.cold
	s.mu.Unlock()
	if status.Code(err) == codes.InvalidArgument {
		s.t.Errorf("a repeatable call is refused: %v", err)
	} else if err != nil || loseAnswer {
		s.owe(c)
	}
}

// finishCalls sends all calls that are owed.
func (s *swarm) finishCalls() {
	deadline := time.Now().Add(poll.Patience)
	for c := s.nextCall(); c != nil; c = s.nextCall() {
		s.attempt(c, s.anyNode().Place, false)
		time.Sleep(time.Millisecond) // a call that fails at once takes no virtual time
		if time.Now().After(deadline) {
			_, err := c.send(s.t.Context(), s.anyNode().Limiter())
			s.t.Fatalf("a call still fails: %v", err)
		}
	}
}

// flood asks for invented keys in batches. With an address, another policy denies nearly all of them.
func (s *swarm) flood(keys, cost int, address string) (allowed int) {
	for range keys / 500 {
		in := new(weirv1.CheckBatchRequest)
		for range 500 {
			r := request("llm", fmt.Sprint("stranger-", s.random.Uint64()), cost)
			r.Attributes = append(r.Attributes, &weirv1.Attribute{Key: "address", Value: address})
			in.Requests = append(in.Requests, r)
		}
		m := s.machines[s.random.IntN(len(usualNodes))]
		out, err := m.Limiter().CheckBatch(s.t.Context(), in, grpc.WaitForReady(true)) // its node may have restarted
		s.Must(err)
		for _, v := range out.GetResponses() {
			if v.GetAllowed() {
				allowed++
			}
		}
	}
	return allowed
}
