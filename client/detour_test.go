package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A member is a server whose verdicts name it, and are degraded for a reason that can be changed.
type member struct {
	*server
	reason atomic.Int32
	peeks  atomic.Int32
}

func startMember(t *testing.T, name string, reason weirv1.DegradedReason) *member {
	m := new(member)
	m.reason.Store(int32(reason))
	m.server = startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if r.GetPeek() {
			m.peeks.Add(1)
		}
		reason := weirv1.DegradedReason(m.reason.Load())
		return &weirv1.CheckResponse{
			Allowed: true, Policy: name, Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW,
			Degraded: reason != 0, DegradedReason: reason,
		}, nil
	})
	return m
}

func dialMembers(t *testing.T, addrs []string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(addrs, append(opts, client.WithTimeout(time.Minute))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// answeredBy returns an error unless a member answers some calls in a row.
func answeredBy(name string, ask func() (client.Verdict, error)) func() error {
	return func() error {
		for range 4 {
			if v, err := ask(); err != nil || v.Policy != name {
				return fmt.Errorf("%q answered, error %w; want %q", v.Policy, err, name)
			}
		}
		return nil
	}
}

func TestCallsAvoidANodeThatIsCutOff(t *testing.T) {
	for _, way := range []string{"check", "batch", "round robin"} {
		bubble.Subtest(t, way, func(t *testing.T) {
			near := startMember(t, "near", weirv1.DegradedReason_DEGRADED_REASON_OWN_RIGHT)
			beside := startMember(t, "beside", weirv1.DegradedReason_DEGRADED_REASON_UNLEASED)
			far := startMember(t, "far", 0)
			var opts []client.Option
			if way == "round robin" {
				opts = append(opts, client.WithRoundRobin())
			}
			c := dialMembers(t, []string{near.addr, beside.addr, far.addr}, opts...)
			ask := func() (client.Verdict, error) {
				if way != "batch" {
					return c.Check(t.Context(), client.Request{Domain: "d"})
				}
				verdicts, err := c.CheckBatch(t.Context(), []client.Request{{Domain: "d"}})
				return append(verdicts, client.Verdict{})[0], err
			}
			poll.Eventually(t, "calls go to the exact node", answeredBy("far", ask))
			near.reason.Store(0)
			poll.Eventually(t, "calls go back", func() error {
				if v, err := ask(); err != nil || v.Policy != "near" {
					return fmt.Errorf("%q answered, error %w", v.Policy, err)
				}
				return nil
			})
		})
	}
}

func TestCallsStayIfNoNodeIsBetter(t *testing.T) { bubble.Run(t, testCallsStayIfNoNodeIsBetter) }

func testCallsStayIfNoNodeIsBetter(t *testing.T) {
	near := startMember(t, "near", weirv1.DegradedReason_DEGRADED_REASON_REPLICA)
	beside := startMember(t, "beside", weirv1.DegradedReason_DEGRADED_REASON_REPLICA)
	unlimited := startServer(t, allow) // it has no policy
	c := dialMembers(t, []string{near.addr, unlimited.addr, deadAddr(t), beside.addr})
	stay := answeredBy("near", func() (client.Verdict, error) { return c.Check(t.Context(), client.Request{Domain: "d"}) })
	poll.Eventually(t, "all other nodes were compared", poll.True(func() bool {
		if err := stay(); err != nil {
			t.Fatal(err)
		}
		return beside.peeks.Load() > 0
	}))
}

func TestReasonsOfTheOwnerMoveNoCall(t *testing.T) { bubble.Run(t, testReasonsOfTheOwnerMoveNoCall) }

func testReasonsOfTheOwnerMoveNoCall(t *testing.T) {
	for _, reason := range []weirv1.DegradedReason{weirv1.DegradedReason_DEGRADED_REASON_MEMORY, 99} {
		near, far := startMember(t, "near", reason), startMember(t, "far", 0)
		c := dialMembers(t, []string{near.addr, far.addr})
		stay := answeredBy("near", func() (client.Verdict, error) { return c.Check(t.Context(), client.Request{Domain: "d"}) })
		for range 25 {
			if err := stay(); err != nil {
				t.Fatalf("reason %v: %v", reason, err)
			}
		}
		if peeks := near.peeks.Load() + far.peeks.Load(); peeks > 0 {
			t.Errorf("reason %v: %d peeks, want none", reason, peeks)
		}
	}
}
