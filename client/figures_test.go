//go:build slow

package client_test

// The tests of this file print the figures of docs/internals/benchmarks.md. Each client has its own connection and memory, as a
// process has.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
)

// pace calls send in a goroutine of its own, so many times a second, and waits for all calls.
func pace(perSecond int, total time.Duration, send func()) {
	const tick = 10 * time.Millisecond
	var wg sync.WaitGroup
	began, sent := time.Now(), 0
	for elapsed := tick; elapsed <= total; elapsed += tick {
		for ; sent < int(elapsed.Seconds()*float64(perSecond)+0.5); sent++ {
			wg.Go(send)
		}
		time.Sleep(time.Until(began.Add(elapsed)))
	}
	wg.Wait()
}

// A watchedContext shows whether a check has waited: only then its deadline is read.
type watchedContext struct {
	context.Context
	used atomic.Bool
}

func (c *watchedContext) Deadline() (time.Time, bool) {
	c.used.Store(true)
	return c.Context.Deadline()
}

func TestFiguresOfAsync(t *testing.T) { bubble.Run(t, testFiguresOfAsync) }

func testFiguresOfAsync(t *testing.T) {
	cluster := nodetest.Start(t, 1)
	for i, c := range []struct{ clients, perSecond, limit int }{{1, 100, 100}, {1, 2000, 100}, {4, 500, 100}, {8, 2000, 100}, {8, 2000, 10_000}} {
		cluster.Apply(cluster.Nodes[0], fmt.Sprintf(
			"domain: site\npolicies: [{name: p, key: [client], limits: [{algorithm: fixed_window, rate: %d/366d}]}]", c.limit))
		var passed, waited, timedOut atomic.Int64
		var wg sync.WaitGroup
		for range c.clients {
			own := connect(t, cluster.Nodes[0].Addresses().GRPC)
			a := client.NewAsync(own, client.AsyncOptions{})
			wg.Go(func() {
				defer func() { _ = a.Close() }() // it has no error
				pace(c.perSecond, 3*time.Second, func() {
					ctx, began := &watchedContext{Context: t.Context()}, time.Now()
					v, err := a.Check(ctx, ask(fmt.Sprint(i), "/"))
					if err != nil || v.Allowed {
						passed.Add(1)
					}
					if ctx.used.Load() {
						waited.Add(1)
					}
					if ctx.used.Load() && time.Since(began) >= 250*time.Millisecond {
						timedOut.Add(1)
					}
				})
			})
		}
		wg.Wait()
		t.Logf("figure: %+v: %d passed, and %d of %d waited, %d of them in vain",
			c, passed.Load(), waited.Load(), 3*c.clients*c.perSecond, timedOut.Load())
	}
}

func TestFiguresOfAnOutage(t *testing.T) { bubble.Run(t, testFiguresOfAnOutage) }

func testFiguresOfAnOutage(t *testing.T) {
	const clients, limit = 4, 120
	o := newOutage(t)
	policies := "domain: site\npolicies:\n"
	algorithms := []string{"token_bucket", "fixed_window", "sliding_window"}
	for _, a := range algorithms {
		policies += fmt.Sprintf("  - {name: %s, match: {path: /%[1]s}, key: [client], meter: true, limits: [{algorithm: %[1]s, rate: %d/m}]}\n", a, limit)
	}
	o.cluster.Apply(o.node, policies)
	var all []*client.Client
	for range clients {
		all = append(all, connect(t, o.addr, client.WithNoAnswer(client.FailLocal)))
	}
	type caller struct {
		path                  string
		perSecond             int
		sent, passed, locally atomic.Int64
	}
	callers := map[string]*caller{}
	for _, a := range algorithms {
		callers["flood-"+a], callers["steady-"+a] = &caller{path: "/" + a, perSecond: 100}, &caller{path: "/" + a, perSecond: 1}
	}
	var wg sync.WaitGroup
	for id, c := range callers {
		wg.Go(func() {
			pace(c.perSecond, 75*time.Second, func() {
				v, err := all[c.sent.Add(1)%clients].Check(t.Context(), ask(id, c.path))
				if err != nil {
					t.Error(err)
				} else if v.Allowed {
					c.passed.Add(1)
				}
				if v.Allowed && v.Local {
					c.locally.Add(1)
				}
			})
		})
	}
	time.Sleep(5 * time.Second)
	o.cut(true)
	time.Sleep(time.Minute)
	o.cut(false)
	wg.Wait()
	for _, c := range all {
		poll.Eventually(t, "the late reports", func() error { return client.Recovered(c) })
	}
	for id, c := range callers {
		booked, err := ledgerOf(o.node, "site", id)
		t.Logf("figure: %s: %d sent, %d passed, %d of them locally, %d in the ledger", id, c.sent.Load(), c.passed.Load(), c.locally.Load(), booked)
		if denied := c.passed.Load() < c.sent.Load(); err != nil || (c.perSecond == 1 && denied) {
			t.Errorf("%s: a caller within its limit was denied, or %v", id, err)
		}
	}
}
