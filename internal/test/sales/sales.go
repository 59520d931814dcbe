// Package sales makes metered calls as a careful program would, keeps its own books, and compares them with the ledger
// and the quotas. It repeats a call that gets no answer, or cancels it if it is a reservation. It works in real and in
// virtual time.
package sales

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Policy is the document that the nodes must have.
const Policy = `domain: sales
policies:
  - {name: plan, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 1000000000/366d}]}
`

const (
	quota = 1_000_000_000
	// opening is each customer's first report. It is more than all its refunds.
	opening = 2_000_000
	// dealsPerCustomer is few, so that a fault also meets the first calls of customers.
	dealsPerCustomer = 8
	attemptTime      = 2 * time.Second
	retryPause       = 100 * time.Millisecond
)

// Books has the use of each customer. It is safe for concurrent use.
type Books struct {
	// Nodes are the nodes to ask.
	Nodes []grpc.ClientConnInterface

	mu       sync.Mutex
	accounts []*account // guarded by mu
}

// An account is what one customer has used, with the calls that led to it.
type account struct {
	client string
	used   int64
	calls  []string
}

// Start starts some callers, each of which pauses for about pause before a call. stop waits until their open deals are
// complete. They give up when ctx ends.
func (b *Books) Start(ctx context.Context, seed uint64, callers int, pause time.Duration) (stop func()) {
	open, end := context.WithCancel(ctx)
	var running sync.WaitGroup
	for i := range callers {
		c := &caller{nodes: b.Nodes, random: rand.New(rand.NewPCG(seed, uint64(i))), pause: pause}
		running.Go(func() {
			for deal := 0; open.Err() == nil; deal++ {
				if deal == 0 || (deal+i)%dealsPerCustomer == 0 {
					c.account = b.open(fmt.Sprintf("c%d-%d-%d", seed, i, deal))
					c.adjust(ctx, opening)
				} else {
					c.deal(ctx)
				}
			}
		})
	}
	return func() {
		end()
		running.Wait()
	}
}

func (b *Books) open(client string) *account {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := &account{client: client}
	b.accounts = append(b.accounts, a)
	return a
}

// Compare returns an error for each customer whose bill or quota differs from the books, whatever marks its row has.
// No caller may be running.
func (b *Books) Compare(ctx context.Context, node grpc.ClientConnInterface) error {
	billed := map[string]int64{}
	in := &weirv1.GetLedgerRequest{Domain: "sales", Period: "all", By: "month"}
	for more := true; more; more = in.GetCursor() != "" {
		page, err := weirv1.NewWatchClient(node).GetLedger(ctx, in)
		if err != nil {
			return err
		}
		for _, row := range page.GetRows() {
			billed[row.GetKey()["client"]] += row.GetUsed()
		}
		in.Cursor = page.GetNextCursor()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var wrong []error
	for _, a := range b.accounts {
		peek := a.request(1)
		peek.Peek = true
		v, err := weirv1.NewLimiterClient(node).Check(ctx, peek)
		if err != nil {
			return err
		}
		if counted := quota - int64(v.GetRemaining()); counted != a.used || billed[a.client] != a.used {
			wrong = append(wrong, fmt.Errorf("%s: the bill differs by %d and the quota by %d after %q",
				a.client, billed[a.client]-a.used, counted-a.used, a.calls))
		}
	}
	return errors.Join(wrong...)
}

func (a *account) request(hits int64) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "sales", Attributes: []*weirv1.Attribute{{Key: "client", Value: a.client}}, Hits: uint32(hits)}
}

// A caller makes the calls of one customer at a time.
type caller struct {
	*account
	nodes  []grpc.ClientConnInterface
	random *rand.Rand
	pause  time.Duration
}

// deal makes a report, a refund, or a reservation with its end.
func (c *caller) deal(ctx context.Context) {
	hits := 1 + c.random.Int64N(10_000)
	switch c.random.IntN(4) {
	case 0:
		c.adjust(ctx, hits)
	case 1:
		c.adjust(ctx, -hits)
	default:
		c.reserve(ctx, hits)
	}
}

// adjust reports hits, or refunds them if they are negative.
func (c *caller) adjust(ctx context.Context, hits int64) {
	in := c.request(max(hits, -hits))
	in.Report, in.Refund, in.IdempotencyKey = hits > 0, hits < 0, fmt.Sprint(c.random.Uint64())
	if hits > 0 && c.random.IntN(4) == 0 {
		in.Age = 0.001 // an import is such a late report
	}
	c.repeat(ctx, fmt.Sprint("adjust ", hits), check(in, new(*weirv1.CheckResponse)))
	c.used += hits
}

func (c *caller) reserve(ctx context.Context, estimate int64) {
	in := c.request(estimate)
	in.Reserve, in.ReservationId = true, fmt.Sprint(c.random.Uint64())
	var verdict *weirv1.CheckResponse
	err := c.attempt(ctx, fmt.Sprint("reserve ", estimate), check(in, &verdict))
	if err != nil || c.random.IntN(4) == 0 {
		in.Refund = true
		c.repeat(ctx, "cancel", check(in, &verdict))
		return
	}
	cost := c.random.Int64N(2 * estimate)
	c.repeat(ctx, fmt.Sprint("settle ", cost), func(ctx context.Context, node weirv1.LimiterClient) (weirv1.DegradedReason, error) {
		_, err := node.Settle(ctx, &weirv1.SettleRequest{Reservation: verdict.GetReservation(), Hits: uint32(cost)})
		return 0, err
	})
	c.used += cost
}

// A call returns why its answer is degraded, if it is.
type call func(context.Context, weirv1.LimiterClient) (weirv1.DegradedReason, error)

func check(in *weirv1.CheckRequest, out **weirv1.CheckResponse) call {
	return func(ctx context.Context, node weirv1.LimiterClient) (weirv1.DegradedReason, error) {
		v, err := node.Check(ctx, in)
		if err == nil && !v.GetAllowed() {
			err = errors.New("denied")
		}
		*out = v
		return v.GetDegradedReason(), err
	}
}

// attempt makes a call at a random node.
func (c *caller) attempt(ctx context.Context, name string, do call) error {
	time.Sleep(time.Duration(c.random.Int64N(int64(2 * c.pause))))
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	node := c.random.IntN(len(c.nodes))
	began := time.Now().Format("04:05.000")
	degraded, err := do(ctx, weirv1.NewLimiterClient(c.nodes[node]))
	c.calls = append(c.calls, fmt.Sprintf("%s %s at node %d: answered %t, degraded %d", began, name, node, err == nil, degraded))
	return err
}

// repeat makes a call until it has an answer.
func (c *caller) repeat(ctx context.Context, name string, do call) {
	for ctx.Err() == nil {
		err := c.attempt(ctx, name, do)
		if err == nil {
			return
		}
		time.Sleep(retryPause)
	}
}
