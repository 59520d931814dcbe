package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const slowPolicies = `
domain: slow
policies:
  - {name: billed, match: {client: "*"}, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 1000/366d}]}
  - {name: job, match: {job: "*"}, key: [job], limits: [{algorithm: concurrency, permits: 1, ttl: 60s}]}
  - {name: hourly, match: {user: "*"}, key: [user], limits: [{algorithm: token_bucket, rate: 1/h}]}
  - {name: short, match: {page: "*"}, key: [page], limits: [{algorithm: token_bucket, rate: 1/m}]}
  - {name: pace, match: {site: "*"}, key: [site], limits: [{algorithm: token_bucket, rate: 1/10s, burst: 1}]}`

// Delays of answers, as parts of the client's deadline.
const (
	inTime  = client.DefaultTimeout * 7 / 10
	tooLate = client.DefaultTimeout * 3 / 2
)

// A slowCluster is three nodes whose connections to callers can be delayed.
type slowCluster struct {
	*nodetest.Cluster
	t *testing.T
	// customers counts the customers that have been billed.
	customers int
}

func startSlowCluster(t *testing.T) *slowCluster {
	c := &slowCluster{Cluster: nodetest.Start(t, 3), t: t}
	c.Apply(c.Nodes[0], slowPolicies)
	time.Sleep(10 * time.Second) // the partitions come to rest
	return c
}

// dial returns a client that asks the first node first, and has a connection to it.
func (c *slowCluster) dial(opts ...client.Option) *client.Client {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addresses().GRPC)
	}
	weir := dialWith(c.t, addrs, opts...)
	if _, err := weir.Check(c.t.Context(), client.Request{Domain: "slow", Peek: true}); err != nil {
		c.t.Fatal(err)
	}
	return weir
}

// disturb puts a fault on the callers' connections to the first n nodes.
func (c *slowCluster) disturb(n int, fault memnet.Fault) (remove func()) {
	var faults []memnet.Fault
	for _, node := range c.Nodes[:n] {
		fault.Port = netip.MustParseAddrPort(node.Addresses().GRPC).Port()
		faults = append(faults, fault)
	}
	return bubble.Network().Add(faults...)
}

// bill sends 200 requests of ten new customers in two seconds, ends the fault, and compares the ledger with what was
// admitted. It returns that number.
func (c *slowCluster) bill(weir *client.Client, endFault func()) int64 {
	c.t.Helper()
	var admitted atomic.Int64
	var wg sync.WaitGroup
	first := c.customers
	c.customers += 10
	for i := range 200 {
		wg.Go(func() {
			if ok, _ := weir.Allow(c.t.Context(), "slow", client.Attr("client", strconv.Itoa(first+i%10))); ok {
				admitted.Add(1)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	wg.Wait()
	endFault()
	time.Sleep(3 * time.Second) // attempts that were held up arrive
	poll.Eventually(c.t, "the late reports", func() error { return client.Recovered(weir) })
	if used, marks := c.ledger(first); used != admitted.Load() || marks != 0 {
		c.t.Errorf("%d hits are billed, in rows with %d marks; want %d without a mark", used, marks, admitted.Load())
	}
	return admitted.Load()
}

// ledger adds up the rows of the customers from a number on.
func (c *slowCluster) ledger(first int) (used int64, marks int) {
	web := &http.Client{Transport: &http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}}
	resp, err := web.Get("http://" + c.Nodes[0].Addresses().HTTP + "/v1/ledger?domain=slow") //nolint:noctx // a test's own node
	if err != nil {
		c.t.Fatal(err)
	}
	var page struct {
		Rows []struct {
			Key   map[string]string
			Used  json.Number
			Marks []string
		}
	}
	if err := errors.Join(json.NewDecoder(resp.Body).Decode(&page), resp.Body.Close()); err != nil {
		c.t.Fatal(err)
	}
	for _, row := range page.Rows {
		if customer, _ := strconv.Atoi(row.Key["client"]); customer >= first {
			n, _ := row.Used.Int64()
			used += n
			marks += len(row.Marks)
		}
	}
	return used, marks
}

func TestSlowNodesBillEachRequestOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		for _, tt := range []struct {
			name  string
			nodes int
			fault memnet.Fault
			mode  client.FailMode
		}{
			{"one slow node", 1, memnet.Fault{Direction: memnet.Responses, Delay: inTime}, client.FailClosed},
			{"three slow nodes", 3, memnet.Fault{Direction: memnet.Responses, Delay: inTime}, client.FailClosed},
			{"one late node", 1, memnet.Fault{Direction: memnet.Responses, Delay: tooLate}, client.FailLocal},
			{"three late nodes", 3, memnet.Fault{Direction: memnet.Responses, Delay: tooLate}, client.FailLocal},
			{"one frozen node", 1, memnet.Fault{Drop: true}, client.FailClosed},
			{"three frozen nodes", 3, memnet.Fault{Drop: true}, client.FailLocal},
		} {
			for calls, option := range map[string]client.Option{"frames": client.WithSharedFrames(), "unary": ownOptions} {
				bubble.Step(t, tt.name+", "+calls, func(t *testing.T) {
					weir := c.dial(option, client.WithNoAnswer(tt.mode))
					if got := c.bill(weir, c.disturb(tt.nodes, tt.fault)); got != 200 {
						t.Errorf("%d of 200 requests passed", got)
					}
				})
			}
		}
	})
}

func TestCallerIsNotDeniedByItsOwnAttempt(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		direct := connect(t, c.Nodes[2].Addresses().GRPC)
		for _, delay := range []time.Duration{inTime, tooLate} {
			slow := func(name string, call func(*client.Client, client.Request) error) client.Request {
				r := client.Request{Domain: "slow", Attributes: []client.Attribute{client.Attr(name, delay.String())}}
				weir := c.dial()
				defer c.disturb(1, memnet.Fault{Direction: memnet.Responses, Delay: delay})()
				if err := call(weir, r); err != nil {
					t.Errorf("%s, with answers after %v: %v", name, delay, err)
				}
				time.Sleep(time.Second) // the losing answer arrives
				return r
			}
			var hold *client.Hold
			job := slow("job", func(weir *client.Client, r client.Request) (err error) {
				hold, err = weir.Acquire(t.Context(), r)
				return err
			})
			if _, err := direct.Acquire(t.Context(), job); !errors.Is(err, client.ErrDenied) || hold == nil {
				t.Fatalf("a second job got %v, want a denial", err)
			}
			if n, err := direct.Release(t.Context(), hold.Verdict.Permits()...); n != 1 || hold.Release() != nil {
				t.Errorf("released %d permits, %v; want 1", n, err)
			}
			slow("user", func(weir *client.Client, r client.Request) error {
				_, err := weir.Acquire(t.Context(), r)
				return err
			})
			if delay == inTime { // the owner keeps no id for this limit, so the repeat is denied and the first attempt decides
				slow("page", func(weir *client.Client, r client.Request) error {
					_, err := weir.Acquire(t.Context(), r)
					return err
				})
			}
			site := slow("site", func(weir *client.Client, r client.Request) error {
				_, err := weir.Wait(t.Context(), r)
				return err
			})
			if v, err := direct.Check(t.Context(), site); err != nil || v.RetryAfter < 8*time.Second || v.RetryAfter > 9*time.Second {
				t.Errorf("the next turn is in %v, %v; want one turn to be booked", v.RetryAfter, err)
			}
		}
	})
}

// A request that waits for a node in vain is admitted by the counts, and reported with the id of its check.
func TestAsyncReportsAnUnansweredCheckOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		async := client.NewAsync(connect(t, c.Nodes[0].Addresses().GRPC), client.AsyncOptions{OnError: func(error) {}})
		defer func() { _ = async.Close() }() // it has no error
		// Each request takes more than 1/32 of what is left, so it waits for a node.
		r := client.Request{Domain: "slow", Attributes: []client.Attribute{client.Attr("client", "0")}, Hits: 100}
		check := func() {
			if v, err := async.Check(t.Context(), r); !v.Allowed || err != nil {
				t.Fatalf("got %+v, %v; want the request to pass", v, err)
			}
			time.Sleep(time.Second)
		}
		check()
		endFault := c.disturb(3, memnet.Fault{Direction: memnet.Responses, Delay: tooLate})
		check()
		endFault()
		poll.Eventually(t, "the late reports", func() error { return client.Recovered(async) })
		if used, marks := c.ledger(0); used != 200 || marks != 0 {
			t.Errorf("%d hits are billed, in rows with %d marks; want 200 without a mark", used, marks)
		}
	})
}

func TestLateBatchIsBilledOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		weir := c.dial(client.WithNoAnswer(client.FailLocal))
		r := client.Request{Domain: "slow", Attributes: []client.Attribute{client.Attr("client", "0")}}
		endFault := c.disturb(3, memnet.Fault{Direction: memnet.Responses, Delay: tooLate})
		if ok, _, err := weir.CheckTogether(t.Context(), r, r, r); !ok || err != nil {
			t.Fatalf("got %v, %v; want the client to admit the batch", ok, err)
		}
		endFault()
		poll.Eventually(t, "the late reports", func() error { return client.Recovered(weir) })
		if used, marks := c.ledger(0); used != 3 || marks != 0 {
			t.Errorf("%d hits are billed, in rows with %d marks; want 3 without a mark", used, marks)
		}
	})
}

// Without the age, an owner that does not remember the open attempt would bill the repeat without a mark.
func TestRepeatBesideAnOpenAttemptHasItsAge(t *testing.T) {
	for calls, option := range map[string]client.Option{"frames": client.WithSharedFrames(), "unary": ownOptions} {
		bubble.Subtest(t, calls, func(t *testing.T) {
			attempts := make(chan *weirv1.CheckRequest, 2)
			answerAfter := func(delay time.Duration) string {
				return startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
					attempts <- r
					time.Sleep(delay)
					return allow(ctx, r)
				}).addr
			}
			weir := dialWith(t, []string{answerAfter(tooLate), answerAfter(0)}, option)
			began := time.Now()
			if ok, err := weir.Allow(t.Context(), "slow"); !ok || err != nil || len(attempts) != 2 {
				t.Fatalf("got %v, %v after %d attempts; want an allow after 2", ok, err, len(attempts))
			}
			first, repeat, took := <-attempts, <-attempts, time.Since(began).Seconds()
			if first.GetCheckId() == 0 || first.GetCheckAge() != 0 || repeat.GetCheckId() != first.GetCheckId() {
				t.Errorf("got the attempts {%v} and {%v}, want one id and no age in the first", first, repeat)
			}
			if age := repeat.GetCheckAge(); age < took-0.01 || age > took {
				t.Errorf("the repeat has the age %v s, want nearly %v", age, took)
			}
			time.Sleep(tooLate) // the first node answers
		})
	}
}

func TestAttemptThatArrivesAfterItsJobTakesNoPermit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		weir, job := c.dial(), client.Request{Domain: "slow", Attributes: []client.Attribute{client.Attr("job", "a")}}
		defer c.disturb(1, memnet.Fault{Direction: memnet.Requests, Delay: inTime})()
		for i := range 2 {
			hold, err := weir.Acquire(t.Context(), job)
			if err != nil {
				t.Fatalf("job %d: %v", i, err)
			}
			if err := hold.Release(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // the first attempt arrives
		}
	})
}
