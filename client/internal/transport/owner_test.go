package transport

import (
	"testing"
	"time"

	"github.com/weir-io/weir/client/internal/hints"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestWhatOverrulesAHint(t *testing.T) {
	r := &weirv1.CheckRequest{Domain: "d"}
	for name, event := range map[string]func(*Client, *node){
		"breaker": func(_ *Client, n *node) { n.silent.Store(true) },
		"detour":  func(_ *Client, n *node) { n.degraded.Store(r) },
		"pause":   func(_ *Client, n *node) { n.pausedUntil.Store(new(time.Now().Add(time.Hour))) },
		"denial":  func(c *Client, _ *node) { c.learn(r, answer{response: &weirv1.CheckResponse{}}) },
		"degraded": func(c *Client, _ *node) {
			c.learn(r, answer{response: &weirv1.CheckResponse{Allowed: true, Degraded: true}})
		},
	} {
		c, owner := &Client{hints: hints.New()}, new(node)
		c.pool.list.Store(&[]*node{{}, owner})
		owner.identity.Store(&identity{number: 7})
		c.learn(r, answer{response: &weirv1.CheckResponse{Allowed: true}, hint: &weirv1.OwnerHint{Node: 7}})
		before := c.ownerOf(r) == owner
		event(c, owner)
		if after := c.ownerOf(r) == owner; !before || after {
			t.Errorf("%s: the hint is followed before: %t, and after: %t", name, before, after)
		}
	}
}
