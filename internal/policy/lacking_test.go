package policy_test

import (
	"testing"

	"github.com/weir-io/weir/internal/policy"
)

func TestMissedPolicy(t *testing.T) {
	const limits = ", limits: [{algorithm: token_bucket, rate: 1/s}]}"
	const (
		login    = "{name: login, group: a, match: {path: /login}, key: [user]" + limits
		fallback = "{name: rest, group: a, key: []" + limits
		total    = "{name: total, group: b, key: []" + limits
		perIP    = "{name: ip, group: b, key: [client_ip]" + limits
	)
	for _, tt := range []struct {
		name, policies string
		request        []string
		missed         bool
	}{
		{"lacks the key", login, []string{"path", "/login"}, true},
		{"has the key", login, []string{"path", "/login", "user", "ann"}, false},
		{"does not match", login, []string{"path", "/"}, false},
		{"only a cap applies", login + "," + total, []string{"path", "/login"}, true},
		{"its group has a fallback", login + "," + fallback, []string{"path", "/login"}, false},
		{"another key applies", login + "," + perIP, []string{"path", "/login", "client_ip", "192.0.2.1"}, false},
	} {
		var c policy.Choice
		compile(t, "{domain: shop, policies: ["+tt.policies+"]}").Choose(policy.Facts{}, "shop", attributes(tt.request...), &c)
		if got := c.Missed != nil && c.Missed.Name == "login" && c.MissedAttribute == "user"; got != tt.missed {
			t.Errorf("%s: the request misses login by user: %t, want %t", tt.name, got, tt.missed)
		}
	}
}
