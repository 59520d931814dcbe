package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/embedded"
)

func TestMain(m *testing.M) { suite.Main(m) }

const secret = "sixteen bytes or more"

func perDay(limit int) string {
	return fmt.Sprintf("domain: shop\npolicies:\n  - {name: daily, key: [user], limits: [{algorithm: fixed_window, rate: %d/d}]}\n", limit)
}

func start(t *testing.T, cfg embedded.Config) *embedded.Node {
	t.Helper()
	cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	n, err := embedded.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		soon, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		_ = n.Close(soon) // it may report the deadline
	})
	return n
}

func host(place int) string { return fmt.Sprint("127.0.1.", place) }

// startCopy starts a copy of a service whose seeds are the places 1 to 6.
func startCopy(t *testing.T, place int, policies string) *embedded.Node {
	t.Helper()
	cfg := embedded.Config{Policies: policies, Secret: secret, GossipAddr: host(place) + ":7946"}
	for seed := 1; seed <= 6; seed++ {
		cfg.Join = append(cfg.Join, host(seed)+":7946")
	}
	return start(t, cfg)
}

func user(name string) client.Request {
	return client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("user", name)}}
}

func wantRemaining(t *testing.T, n *embedded.Node, r client.Request, want uint64) {
	t.Helper()
	if v, err := n.Client().Check(t.Context(), r); err != nil || v.Degraded || v.Remaining != want {
		t.Fatalf("got %+v, %v; want an exact verdict with %d remaining", v, err, want)
	}
}

func TestAlone(t *testing.T) { bubble.Run(t, testAlone) }

func testAlone(t *testing.T) {
	registry := prometheus.NewRegistry()
	n := start(t, embedded.Config{Policies: perDay(10), Configure: func(c *node.Config) { c.Registry = registry }})
	c := n.Client()
	if got := n.Addresses(); got != (node.Addresses{}) || n.Ready() != nil {
		t.Errorf("it listens at %+v, and Ready = %v", got, n.Ready())
	}
	wantRemaining(t, n, user("ann"), 9)
	if all, err := c.CheckBatch(t.Context(), []client.Request{user("ann"), user("bob")}); err != nil || all[0].Remaining != 8 {
		t.Errorf("CheckBatch = %+v, %v", all, err)
	}
	costly := user("ann")
	costly.Hits = 5
	reservation, err := c.Reserve(t.Context(), costly)
	if err != nil || reservation.Verdict.Remaining != 3 {
		t.Fatalf("Reserve = %+v, %v", reservation, err)
	}
	if err := reservation.Commit(t.Context(), 1); err != nil {
		t.Errorf("Commit: %v", err)
	}
	wantRemaining(t, n, user("ann"), 6)
	if _, err := c.Check(t.Context(), user(strings.Repeat("x", 1<<20))); status.Code(err) == codes.OK || errors.Is(err, client.ErrNoNode) {
		t.Errorf("a check with a value of 1 MiB: %v, want a refusal", err)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Check(cancelled, user("ann")); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled check: %v", err)
	}
	families, err := registry.Gather()
	if text := fmt.Sprint(families); err != nil || !strings.Contains(text, "weir_checks_total") {
		t.Errorf("the registry lacks the checks: %v", err)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Errorf("Close: %v", err)
	}
	if v, err := c.Check(t.Context(), user("ann")); err == nil {
		t.Errorf("a check after Close got %+v", v)
	}
}

func TestStartNamesWhatIsWrong(t *testing.T) {
	seeds := []string{"127.0.1.1:7946"}
	for name, tt := range map[string]struct {
		cfg  embedded.Config
		want string
	}{
		"a typo":            {embedded.Config{Policies: strings.Replace(perDay(1), "1/d", "1/dy", 1)}, "Config.Policies:3:"},
		"only a comment":    {embedded.Config{Policies: "# nothing\n"}, "Config.Policies"},
		"a missing file":    {embedded.Config{PoliciesPath: "missing.yaml"}, "Config.PoliciesPath: "},
		"text and path":     {embedded.Config{Policies: perDay(1), PoliciesPath: "p"}, "give one of them"},
		"no secret":         {embedded.Config{Join: seeds}, "Config.Secret has 0 bytes"},
		"no seeds":          {embedded.Config{Secret: secret, GossipAddr: seeds[0]}, "give Config.Join"},
		"a taken port":      {embedded.Config{Secret: secret, Join: seeds, GossipAddr: "127.0.1.9:7946"}, "Config.PeerAddr: 127.0.1.9:7071 is taken"},
		"an open dashboard": {embedded.Config{HTTPAddr: ":7072"}, "Config.HTTPAddr: \":7072\" is beyond loopback"},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			taken, err := netstack.Listen("tcp", "127.0.1.9:7071")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = taken.Close() }()
			n, err := embedded.Start(t.Context(), tt.cfg)
			if err == nil {
				_ = n.Close(t.Context())
			}
			if !errtest.Contains(err, tt.want) {
				t.Errorf("Start = %v, want an error with %q", err, tt.want)
			}
		})
	}
}

func TestRollingDeploymentBringsPoliciesAndKeepsCounts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		copies := []*embedded.Node{startCopy(t, 1, perDay(100)), startCopy(t, 2, perDay(100))}
		wantRemaining(t, copies[0], user("ann"), 99)
		wantRemaining(t, copies[1], user("ann"), 98)
		for i, old := range copies {
			copies[i] = startCopy(t, 3+i, perDay(200))
			if err := old.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		poll.Eventually(t, "the new limit", poll.True(func() bool {
			v, _ := copies[0].Client().Check(t.Context(), user("bob"))
			return v.Limit == 200
		}))
		wantRemaining(t, copies[0], user("ann"), 197)
	})
}

func TestClientGoesOnWhileItsNodeStartsOver(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		last := startCopy(t, 1, perDay(3))
		startCopy(t, 2, perDay(3))
		startCopy(t, 3, perDay(3))
		time.Sleep(5 * time.Second) // all vote
		wantRemaining(t, last, user("ann"), 2)
		bubble.Network().Cut(addr(1), addr(2), addr(3))
		wasLocal := false
		for began, i := time.Now(), 0; ; i++ {
			name, allowed, isExact := fmt.Sprint("user-", i), 0, true
			for range 5 {
				v, err := last.Client().Check(t.Context(), user(name))
				if err != nil {
					t.Fatalf("after %v: %v", time.Since(began), err)
				}
				if v.Allowed {
					allowed++
				}
				isExact, wasLocal = isExact && !v.Degraded, wasLocal || v.DegradedReason == "no_answer"
			}
			if allowed > 3 {
				t.Fatalf("after %v, %d checks of %s were allowed, want at most 3", time.Since(began), allowed, name)
			}
			if wasLocal && isExact {
				break
			}
			// The node and the fallback count apart, so a user's checks must not share an instant with the switch between
			// them. Checks take no time by then, and the nanosecond keeps them off the instants of the node's timers.
			time.Sleep(time.Second/2 + time.Nanosecond)
			if time.Since(began) > time.Minute {
				t.Fatalf("no exact verdict after a minute; the client has decided locally: %v", wasLocal)
			}
		}
		if _, err := last.Client().CheckBatch(t.Context(), []client.Request{user("bob")}); err != nil {
			t.Errorf("a batch at the new instance: %v", err)
		}
	})
}

func addr(place int) netip.Addr { return netip.MustParseAddr(host(place)) }
