package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func pacePolicy(rate string) string {
	return fmt.Sprintf("domain: out\npolicies: [{name: pace, key: [api], limits: [{algorithm: leaky_bucket, rate: %s}]}]", rate)
}

// A crowd is callers that wait for one key.
type crowd struct {
	sync.WaitGroup

	mu     sync.Mutex
	begins []time.Time // of the waits that have succeeded
	errs   []error     // of the others
}

// wait starts a caller that is cancelled after some time. Its context has no deadline, so the node books any turn.
func (cr *crowd) wait(t *testing.T, c *client.Client, patience time.Duration) {
	cr.Go(func() {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		defer time.AfterFunc(patience, cancel).Stop()
		_, err := c.Wait(ctx, outgoing(1, "api", "partner"))
		cr.mu.Lock()
		defer cr.mu.Unlock()
		if err != nil {
			cr.errs = append(cr.errs, err)
			return
		}
		cr.begins = append(cr.begins, time.Now())
	})
}

// busiest waits for all callers, and returns the most that began within a second. It allows 10 ms for the calls to nodes.
func (cr *crowd) busiest() (most int) {
	cr.Wait()
	slices.SortFunc(cr.begins, time.Time.Compare)
	for i, at := range cr.begins {
		end, _ := slices.BinarySearchFunc(cr.begins, at.Add(990*time.Millisecond), time.Time.Compare)
		most = max(most, end-i)
	}
	return most
}

func TestCancelledWaitsLeaveTheRateToOthers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster := nodetest.Start(t, 3)
		cluster.Apply(cluster.Nodes[0], pacePolicy("10/s"))
		var at waiters
		for i, n := range cluster.Nodes {
			at[i] = dial(t, n.Addresses().GRPC)
		}
		var cr crowd
		began := time.Now()
		for i := range 20 * 20 {
			cr.wait(t, at[i%3], time.Second)
			time.Sleep(50 * time.Millisecond)
		}
		most := cr.busiest()
		turns := 10 * time.Since(began).Seconds()
		t.Logf("%d of %.0f turns were used, and at most %d in a second", len(cr.begins), turns, most)
		if float64(len(cr.begins)) < 0.9*turns || most > 10 {
			t.Error("want 90 % of the turns, and at most 10 in a second")
		}
	})
}

func TestLoweringARateDoesNotRaiseTheTraffic(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster := nodetest.Start(t, 2)
		cluster.Apply(cluster.Nodes[0], pacePolicy("10/s"))
		c := dial(t, cluster.Nodes[0].Addresses().GRPC)
		var cr crowd
		for range 100 {
			cr.wait(t, c, time.Hour)
		}
		time.Sleep(time.Second)
		cluster.Apply(cluster.Nodes[0], pacePolicy("8/s"))
		for range 50 {
			cr.wait(t, c, time.Hour)
		}
		if most := cr.busiest(); most > 10 || len(cr.errs) > 0 {
			t.Errorf("%d calls began in a second, with the errors %v; want at most 10", most, cr.errs)
		}
	})
}

func TestWaitsOutlastAShortOutage(t *testing.T) {
	for outage, wantFailed := range map[time.Duration]bool{5 * time.Second: false, time.Minute: true} {
		bubble.Subtest(t, outage.String(), func(t *testing.T) {
			cluster := nodetest.Start(t, 1)
			cluster.Apply(cluster.Nodes[0], pacePolicy("10/s"))
			link := newCable(t, cluster.Nodes[0].Addresses().GRPC)
			c := connect(t, link.addr)
			var cr crowd
			for range 100 {
				cr.wait(t, c, time.Hour)
			}
			time.Sleep(time.Second)
			link.cut(true)
			defer time.AfterFunc(outage, func() { link.cut(false) }).Stop()
			const late = 3 // turns of the outage's last 250 ms
			if most := cr.busiest(); most > 10+late || (len(cr.errs) > 0) != wantFailed {
				t.Errorf("%d calls began in a second, and %d failed", most, len(cr.errs))
			}
			for _, err := range cr.errs {
				if !errors.Is(err, client.ErrNoNode) {
					t.Fatalf("got %v, want ErrNoNode", err)
				}
			}
		})
	}
}
