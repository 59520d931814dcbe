package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/poll"
)

const twoPolicies = `
domain: shop
policies:
  - {name: user, key: [user], limits: [{algorithm: fixed_window, rate: 3/d}]}
  - {name: team, key: [team], limits: [{algorithm: fixed_window, rate: 2/d}]}
`

// startWithClient starts a stateless node and its client. With a host, the node joins the one at 127.0.1.1.
func startWithClient(t *testing.T, link *inprocess.Link, host string) (*Node, *client.Client) {
	cfg := Default()
	cfg.InProcess = &inprocess.Options{Link: link, Policies: twoPolicies}
	if host != "" {
		cfg.GossipAddr, cfg.PeerAddr, cfg.Join = host+":7946", host+":7071", []string{"127.0.1.1:7946"}
	}
	return startEmbedded(t, cfg)
}

// A proxy's client goes on from the counts that it has seen, and also enforces the policies that it has never met.
func TestClientWithAMemoryAndAFallback(t *testing.T) {
	for name, isAsync := range map[string]bool{"client": false, "async": true} {
		bubble.Subtest(t, name, func(t *testing.T) {
			n, c := startWithClient(t, new(inprocess.Link), "")
			check := func(by client.Checker, name string) string {
				v, err := by.Check(t.Context(), client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr(name, "a")}})
				if err != nil {
					t.Fatal(err)
				}
				return fmt.Sprint(v.Allowed, v.Remaining)
			}
			check(c, "user")
			n.Kill()
			var by client.Checker = c
			if isAsync {
				async := client.NewAsync(c, client.AsyncOptions{OnError: func(error) {}})
				defer func() { _ = async.Close() }()
				poll.Eventually(t, "a local verdict", poll.True(func() bool {
					v, _ := async.Check(t.Context(), client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("user", "b")}})
					return v.Local
				}))
				by = async
			}
			got := fmt.Sprint([]string{check(by, "user"), check(by, "user"), check(by, "user"), check(by, "team"), check(by, "team"), check(by, "team")})
			if want := "[true 1 true 0 false 0 true 1 true 0 false 0]"; got != want {
				t.Errorf("allowed and remaining are %s, want %s", got, want)
			}
		})
	}
}

// The fallback repeats the node's denials, but none that has become untrue.
func TestFallbackRepeatsNoDenialThatHasEnded(t *testing.T) {
	const policies = "{domain: shop, policies: [{name: user, key: [user], limits: [{algorithm: fixed_window, rate: %d/d}]}]}"
	ann := client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("user", "ann")}}
	for _, change := range []string{"nothing", "an edit of the limit", "a reset", "a refund"} {
		bubble.Subtest(t, change, func(t *testing.T) {
			cfg := Default()
			cfg.InProcess, cfg.Policies = &inprocess.Options{Link: &inprocess.Link{OnlyFallback: true}}, filepath.Join(t.TempDir(), "shop.yaml")
			setRate := func(rate int) error { return os.WriteFile(cfg.Policies, fmt.Appendf(nil, policies, rate), 0o600) }
			if err := setRate(2); err != nil {
				t.Fatal(err)
			}
			n, c := startEmbedded(t, cfg)
			for _, want := range []bool{true, true, false} {
				if v, err := c.Check(t.Context(), ann); err != nil || v.Allowed != want {
					t.Fatalf("got %+v, %v; want allowed: %v", v, err, want)
				}
			}
			var err error
			switch change {
			case "an edit of the limit":
				err = setRate(1000)
			case "a reset":
				key := limiter.Request{Domain: "shop", Attributes: []policy.Attribute{{Key: "user", Value: "ann"}}}
				_, err = n.current.Load().limiter.Reset(t.Context(), key, "")
			case "a refund":
				_, err = c.Refund(t.Context(), ann)
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			n.Kill()
			if v, err := c.Check(t.Context(), ann); err != nil || !v.Local || v.Allowed != (change != "nothing") {
				t.Errorf("after %s, the fallback returns %+v, %v", change, v, err)
			}
		})
	}
}

// An overloaded node refuses the checks whose owners are late. Each is then decided locally, and counts once.
func TestFallbackUnderOverload(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n, c := startWithClient(t, &inprocess.Link{OnlyFallback: true}, "127.0.1.1")
		startWithClient(t, new(inprocess.Link), "127.0.1.2")
		time.Sleep(10 * time.Second) // both own keys by then
		user := func(i int) client.Request {
			return client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("user", fmt.Sprint(i))}}
		}
		for i := range 20 { // an owner that has just responded is late, and has not failed
			_, _ = c.Check(t.Context(), user(100+i))
		}
		endDelay := bubble.Network().Add(memnet.Fault{Port: 7071, Direction: memnet.Responses, Delay: 60 * time.Millisecond})
		local := 0
		for i := range 20 {
			n.current.Load().shed.MarkOverloaded()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			v, err := c.Check(ctx, user(i))
			cancel()
			if err != nil || !v.Allowed || v.Remaining != 2 {
				t.Fatalf("user %d: got %+v, %v; want 2 remaining", i, v, err)
			}
			if v.Local {
				local++
			}
		}
		if local == 0 {
			t.Error("no verdict was local")
		}
		endDelay()
		time.Sleep(10 * time.Second)
		for i := range 20 {
			if v, err := c.Check(t.Context(), user(i)); err != nil || v.Degraded || v.Remaining != 1 {
				t.Errorf("user %d afterwards: got %+v, %v; want an exact verdict with 1 remaining", i, v, err)
			}
		}
	})
}
