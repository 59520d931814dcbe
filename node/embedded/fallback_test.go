package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/embedded"
)

// blockedCopy returns the settings of a copy that gossips with a running one, and cannot reach its peer port until unblock.
func blockedCopy(t *testing.T, policies string) (cfg embedded.Config, first *embedded.Node, unblock func()) {
	t.Helper()
	cfg = embedded.Config{Policies: policies, Secret: secret, GossipAddr: host(1) + ":7946", Join: []string{host(1) + ":7946"}}
	first = start(t, cfg)
	cfg.GossipAddr = host(2) + ":7946"
	return cfg, first, bubble.Network().Add(memnet.Fault{Port: 7071, Drop: true})
}

// startAlone starts a copy that cannot join within its JoinTimeout of one second.
func startAlone(t *testing.T, cfg embedded.Config) *embedded.Node {
	t.Helper()
	cfg.JoinTimeout = time.Second
	began := time.Now()
	n := start(t, cfg)
	if took := time.Since(began); took > 2*time.Second || n.Ready() == nil {
		t.Fatalf("Start took %v, and Ready = %v; want at most 2 s, and a cause", took, n.Ready())
	}
	return n
}

func wantLocal(t *testing.T, n *embedded.Node, r client.Request, allowed bool, remaining uint64) client.Verdict {
	t.Helper()
	v, err := n.Client().Check(t.Context(), r)
	if err != nil || !v.Local || !v.Degraded || v.DegradedReason != "no_answer" || v.Allowed != allowed || v.Remaining != remaining {
		t.Fatalf("got %+v, %v; want a local verdict with allowed = %v and %d remaining", v, err, allowed, remaining)
	}
	return v
}

// awaitShared waits until a node's exact verdict on a peek has so many hits remaining.
func awaitShared(t *testing.T, n *embedded.Node, r client.Request, remaining uint64) {
	t.Helper()
	r.Peek = true
	var v client.Verdict
	for range 900 {
		v, _ = n.Client().Check(t.Context(), r)
		if v.Policy != "" && !v.Degraded && v.Remaining == remaining {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("after 90 s, got %+v; want an exact verdict with %d remaining", v, remaining)
}

func TestCopyThatCannotJoinLimitsByItself(t *testing.T) {
	for name, wrongSeeds := range map[string]bool{"the peer port is blocked": false, "the seeds do not resolve": true} {
		bubble.Subtest(t, name, func(t *testing.T) {
			cfg, first, endFault := blockedCopy(t, perDay(5))
			if wrongSeeds {
				endFault()
				seeds := filepath.Join(t.TempDir(), "seeds")
				write := func(seed string) {
					if err := os.WriteFile(seeds, []byte(seed+":7946\n"), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				write("wrong..name") // the resolver refuses it without a query
				cfg.Join, endFault = []string{"file:" + seeds}, func() { write(host(1)) }
			}
			n := startAlone(t, cfg)
			for i := range uint64(5) {
				wantLocal(t, n, user("ann"), true, 4-i)
			}
			if v := wantLocal(t, n, user("ann"), false, 0); v.Reason != client.Limited || v.Policy != "daily" || v.RetryAfter <= 0 {
				t.Errorf("the denial is %+v", v)
			}
			wantLocal(t, n, user("bob"), true, 4)
			endFault()
			awaitShared(t, first, user("ann"), 0)
			awaitShared(t, n, user("bob"), 4)
			poll.Eventually(t, "the copy to be ready", n.Ready)
		})
	}
}

func TestStartWaitsForItsJoinTimeoutOrItsDeadline(t *testing.T) {
	for name, tt := range map[string]struct {
		joinTimeout, deadline, took time.Duration
		fails                       bool
	}{
		"neither":                 {took: 30 * time.Second},
		"only a deadline":         {deadline: 40 * time.Second, took: 40 * time.Second, fails: true},
		"the timeout comes first": {joinTimeout: 2 * time.Second, deadline: 4 * time.Second, took: 2 * time.Second},
		"the deadline does":       {joinTimeout: 4 * time.Second, deadline: 2 * time.Second, took: 2 * time.Second, fails: true},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			cfg, _, _ := blockedCopy(t, perDay(5))
			cfg.JoinTimeout, cfg.Logger = tt.joinTimeout, slog.New(slog.NewTextHandler(t.Output(), nil))
			ctx, began := t.Context(), time.Now()
			if tt.deadline != 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, tt.deadline)
				defer cancel()
			}
			n, err := embedded.Start(ctx, cfg)
			if err == nil {
				err = n.Close(t.Context())
			}
			const closeTime = 3 * time.Second
			if took := time.Since(began); errors.Is(err, context.DeadlineExceeded) != tt.fails || took < tt.took || took > tt.took+closeTime {
				t.Errorf("Start and Close = %v after %v; want failure = %v after %v", err, took, tt.fails, tt.took)
			}
		})
	}
}

const kindsOfLimits = `
domain: shop
policies:
  - {name: daily, key: [user], limits: [{algorithm: fixed_window, rate: 100/d}]}
  - {name: jobs, key: [job], limits: [{algorithm: concurrency, permits: 1, ttl: 3s}]}
  - {name: tokens, key: [team], limits: [{algorithm: fixed_window, rate: 1000/d, cost: {attribute: tokens}}]}
`

func request(pairs ...string) client.Request {
	r := client.Request{Domain: "shop"}
	for i := 0; i < len(pairs); i += 2 {
		r.Attributes = append(r.Attributes, client.Attr(pairs[i], pairs[i+1]))
	}
	return r
}

func TestPermitsAndReservationsEndWhereTheyBegan(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg, first, unblock := blockedCopy(t, kindsOfLimits)
		n := startAlone(t, cfg)
		c, job, costly := n.Client(), request("job", "a"), request("team", "red", "tokens", "400")
		acquire := func() *client.Hold {
			hold, err := c.Acquire(t.Context(), job)
			if err != nil {
				t.Fatalf("Acquire: %v", err)
			}
			return hold
		}
		hold := acquire()
		time.Sleep(4 * time.Second) // it is renewed
		wantLocal(t, n, job, false, 0)
		if err := hold.Release(); err != nil {
			t.Fatalf("Release: %v", err)
		}
		hold = acquire()
		settled, err := c.Reserve(t.Context(), costly)
		if err != nil || settled.Commit(t.Context(), 100) != nil {
			t.Fatalf("Reserve = %v, or Commit has failed", err)
		}
		open, err := c.Reserve(t.Context(), costly)
		if err != nil || open.Verdict.Remaining != 500 {
			t.Fatalf("Reserve = %+v, %v; want 500 remaining", open, err)
		}

		unblock()
		awaitShared(t, n, request("team", "red"), 500)
		if err := open.Commit(t.Context(), 50); err != nil {
			t.Errorf("Commit after the join: %v", err)
		}
		awaitShared(t, first, request("team", "red"), 850)
		if released, err := c.Release(t.Context(), hold.Verdict.Permits()...); err != nil || released != 1 {
			t.Errorf("Release after the join = %d, %v; want 1", released, err)
		}
		_ = hold.Release() // it ends the renewals
	})
}

func TestBatchesAndLimitsInCodeWithoutANode(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg, _, _ := blockedCopy(t, perDay(2))
		n := startAlone(t, cfg)
		c, invalid := n.Client(), request("client_ip", "nowhere")
		all, err := c.CheckBatch(t.Context(), []client.Request{user("ann"), invalid, user("ann"), user("ann")})
		if err != nil || !all[0].Allowed || status.Code(all[1].Err) != codes.InvalidArgument || !all[2].Allowed || all[3].Allowed {
			t.Errorf("CheckBatch = %+v, %v", all, err)
		}
		if allowed, _, err := c.CheckTogether(t.Context(), user("bob"), user("ann")); allowed || err != nil {
			t.Errorf("CheckTogether with a caller at its limit = %v, %v", allowed, err)
		}
		wantLocal(t, n, user("bob"), true, 1)
		if _, err := c.Check(t.Context(), invalid); status.Code(err) != codes.InvalidArgument {
			t.Errorf("an invalid check = %v", err)
		}
		login := client.Limit{Name: "login", Key: []byte("ann"), Algorithm: "sliding_window", Count: 1, Period: time.Hour}
		inCode := client.Request{Domain: "shop", Limit: &login}
		wantLocal(t, n, inCode, true, 0)
		wantLocal(t, n, inCode, false, 0)
		_ = c.ResetLimit(t.Context(), "shop", login) // it reports that no node has answered
		wantLocal(t, n, inCode, true, 0)
	})
}

// The copy that is cut off has the old release's policies, and the cluster has activated the new ones.
func TestStartOverKeepsActivePoliciesAndDenials(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		startCopy(t, 1, perDay(3))
		other := startCopy(t, 2, perDay(3))
		last := startCopy(t, 3, perDay(50))
		time.Sleep(10 * time.Second) // all vote
		for i := range uint64(3) {
			wantRemaining(t, other, user("ann"), 2-i)
		}
		if v, err := last.Client().Check(t.Context(), request("user", "ann", "path", "/a")); err != nil || v.Allowed {
			t.Fatalf("got %+v, %v; want a denial", v, err)
		}
		cutUntilLocal(t, last, func() {})
		wantLocal(t, last, request("user", "ann", "path", "/b"), false, 0)
		wantLocal(t, last, user("bob"), true, 2)
	})
}

// Before it starts over, a node counts the keys of lost owners from zero. What it allows then must not end their denials.
func TestDenialsOutlastVerdictsOnTheNodesShare(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		balanced := strings.Replace(perDay(3), "key: [user],", "key: [user], partition_mode: balanced,", 1)
		startCopy(t, 1, balanced)
		startCopy(t, 2, balanced)
		last := startCopy(t, 3, balanced)
		time.Sleep(10 * time.Second) // all vote
		users := make([]client.Request, 20)
		for i := range users {
			users[i] = user(fmt.Sprint("user", i))
			for range 4 {
				_, _ = last.Client().Check(t.Context(), users[i])
			}
			users[i].Peek = true
		}
		onShare := false
		cutUntilLocal(t, last, func() {
			verdicts, _ := last.Client().CheckBatch(t.Context(), users)
			onShare = onShare || slices.ContainsFunc(verdicts, func(v client.Verdict) bool { return v.Allowed && v.DegradedReason == "own_right" })
		})
		if !onShare {
			t.Fatal("no user was allowed on the node's share")
		}
		for _, r := range users {
			wantLocal(t, last, r, false, 0)
		}
	})
}

// cutUntilLocal cuts the third copy off, and calls meanwhile again and again until that copy gives a local verdict.
func cutUntilLocal(t *testing.T, third *embedded.Node, meanwhile func()) {
	t.Helper()
	bubble.Network().Cut(addr(3), addr(1), addr(2))
	for i := 0; ; i++ {
		if v, _ := third.Client().Check(t.Context(), user(fmt.Sprint(i))); v.Local {
			return
		}
		meanwhile()
		if time.Sleep(100 * time.Millisecond); i == 600 {
			t.Fatal("no local verdict after a minute")
		}
	}
}
