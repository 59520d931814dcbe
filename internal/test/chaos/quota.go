package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/test/chaos/rig"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// quotaDocument has the limits of customers, which are judged by plain counting and not by the oracle. No quota
// ends during a run.
const quotaDocument = `domain: quota
policies:
  - {name: default, match: {path: /default}, key: [user], limits: [{algorithm: fixed_window, rate: 1000/366d}]}
  - {name: strict, match: {path: /strict}, key: [user], partition_mode: strict, limits: [{algorithm: fixed_window, rate: 1000/366d}]}
  - {name: window, match: {path: /window}, key: [user], partition_mode: balanced, limits: [{algorithm: fixed_window, rate: 15/10s}]}
  - {name: bucket, match: {path: /bucket}, key: [user], partition_mode: balanced, limits: [{algorithm: token_bucket, rate: 15/10s, burst: 15}]}
`

const (
	quota = 1000
	// customers is enough keys for most partitions to have one of each kind.
	customers = 3000
	// customersAtOnce keeps a batch from delaying the other clients.
	customersAtOnce = 250
	// backTime is how long after a repair every customer has its quota back.
	backTime   = 10 * time.Second
	countEvery = 500 * time.Millisecond
)

// usedBy returns how much of its quota a customer uses before the first step.
func usedBy(customer int) uint32 { return []uint32{0, 100, quota}[customer%3] }

// leftTo returns the rest of a customer's quota.
func leftTo(customer int) uint32 { return quota - usedBy(customer) }

// askCustomers asks a node for some hits of each customer, or peeks if that is 0. It returns how many verdicts
// are degraded, missing or not right.
func askCustomers(ctx context.Context, n *rig.Node, hits func(int) uint32, right func(int, *weirv1.CheckResponse) bool) int {
	wrong := customers
	for first := 0; first < customers; first += customersAtOnce {
		batch := new(weirv1.CheckBatchRequest)
		for k := first; k < first+customersAtOnce; k++ {
			batch.Requests = append(batch.Requests, &weirv1.CheckRequest{
				Domain: "quota", Attributes: attributes([]string{"default", "strict"}[k%2], load.Key(k)),
				Hits: hits(k), Peek: hits(k) == 0,
			})
		}
		verdicts, _ := n.Limiter.CheckBatch(ctx, batch) // after an error all are missing
		for i, v := range verdicts.GetResponses() {
			if v.GetLimit() == quota && !v.GetDegraded() && right(first+i, v) {
				wrong--
			}
		}
	}
	return wrong
}

func hasTheRest(customer int, v *weirv1.CheckResponse) bool {
	return v.GetRemaining() == uint64(leftTo(customer))
}

// chargeCustomers lets the customers use their quotas.
func (r *run) chargeCustomers(ctx context.Context) error {
	if wrong := askCustomers(ctx, r.cluster.Nodes[0], usedBy, hasTheRest); wrong > 0 {
		return fmt.Errorf("%d of %d customers got a wrong verdict before the first step", wrong, customers)
	}
	return nil
}

// countQuotas peeks until every customer has the rest of its quota, for backTime after the latest repair at most.
func (r *run) countQuotas(ctx context.Context) error {
	for first := true; ; first = false {
		wrong := float64(askCustomers(ctx, r.cluster.Running()[0], func(int) uint32 { return 0 }, hasTheRest))
		if first {
			r.values.raise(QuotasAtFirst, wrong)
		}
		if took := time.Duration(r.load.Now() - r.repaired()); wrong == 0 || took > backTime {
			r.values.raise(QuotasLate, wrong)
			r.values.raise(QuotasBack, took.Seconds())
			return nil
		}
		if err := await.Sleep(ctx, countEvery); err != nil {
			return err
		}
	}
}

// spendQuotas has every customer ask for the rest of its quota, which must be allowed, and for one more hit.
func (r *run) spendQuotas(ctx context.Context) {
	nodes := r.cluster.Running()
	allowed := func(k int, v *weirv1.CheckResponse) bool { return v.GetAllowed() || leftTo(k) == 0 }
	denied := func(_ int, v *weirv1.CheckResponse) bool { return !v.GetAllowed() }
	wrong := askCustomers(ctx, nodes[0], leftTo, allowed)
	wrong += askCustomers(ctx, nodes[len(nodes)-1], func(int) uint32 { return 1 }, denied)
	r.values[QuotasWrong] = float64(wrong)
}

// Modest clients ask evenly at 30 % of 15 in 10 s, so every denial is false.
const (
	modestClients = 200
	modestEvery   = 10 * time.Second * 100 / (30 * 15)
)

// modest is the verdicts of the modest clients. An error is no verdict.
type modest struct {
	mu       sync.Mutex // guards the rest while the clients ask
	verdicts int
	denials  []string
}

// askModestly has each modest client stay with one node of the minority, until ctx ends.
func (r *run) askModestly(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	turns := time.NewTicker(modestEvery / modestClients)
	defer turns.Stop()
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-turns.C:
			calls.Go(func() { r.askOnce(ctx, turn%modestClients) })
		}
	}
}

// askOnce sends the next check of a modest client.
func (r *run) askOnce(ctx context.Context, client int) {
	ctx, cancel := context.WithTimeout(ctx, load.Deadline)
	defer cancel()
	v, err := r.roles[Minority][client/2%2].Limiter.Check(ctx, &weirv1.CheckRequest{
		Domain: "quota", Attributes: attributes([]string{"window", "bucket"}[client%2], load.Key(client)),
	})
	if err != nil || v.GetLimit() == 0 {
		return
	}
	m := &r.modest
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.verdicts++; !v.GetAllowed() {
		m.denials = append(m.denials, fmt.Sprintf("modest client %d was denied at %.1f s: %v", client, r.second(r.load.Now()), v))
	}
}

// judgeModest makes the figures of the modest clients, and findings of their first denials.
func (r *run) judgeModest() {
	m := &r.modest
	r.values[ModestAsked], r.values[ModestDenied] = float64(m.verdicts), float64(len(m.denials))
	r.findings = append(r.findings, m.denials[:min(len(m.denials), 10)]...)
}
