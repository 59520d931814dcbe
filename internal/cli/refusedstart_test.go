package cli

import (
	"context"
	"strings"
	"testing"
	"time"
)

func TestASingleProcessDoesNotStartWithARefusedEdit(t *testing.T) {
	const plans = `domain: shop
policies:
  - {name: free, key: [], limits: [{rate: 2/day}]}
  - {name: staff, group: free, routes: [/staff], key: [], limits: [{rate: 1/day}]}
`
	for name, command := range map[string][]string{
		"a node":                    {"serve"},
		"a node that follows files": {"serve", "--policies-follow"},
		"a proxy":                   {"proxy", "--upstream", "http://127.0.0.1:1"},
	} {
		t.Run(name, func(t *testing.T) {
			inOwnHome(t, func(t *testing.T, _ string) {
				policies := file(t, "shop.yaml", plans)
				args := append(command, "--policies", policies)
				whileRunning(t, args, func() { weir(t, "check", "shop").want(t, exitOK) })

				rewrite(t, policies, strings.Replace(plans, "name: free", "name: basic", 1))
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				weirIn(ctx, "", args...).want(t, exitUsage, "write group: free on it", "revert them, start again, repeat the edit, and run weir policy apply --force")

				rewrite(t, policies, strings.Replace(plans, "name: free", "name: basic, group: free", 1))
				whileRunning(t, args, func() { weir(t, "check", "shop", "-o", "json").want(t, exitOK, `"policy": "basic"`, `"remaining": 0`) })
			})
		})
	}
}
