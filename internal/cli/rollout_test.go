package cli

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestRollout(t *testing.T) { bubble.Run(t, testRollout) }

func testRollout(t *testing.T) {
	c, at := policyCommands(t)
	const text = "domain: shop\npolicies: [{name: quota, key: [user], limits: [{algorithm: fixed_window, rate: %d/day}]}]\n"
	c.Apply(c.Nodes[0], fmt.Sprintf(text, 100))
	next := file(t, "next.yaml", fmt.Sprintf(text, 50))
	at("rollout", "start", "-f", next).want(t, exitUsage, "--reason")
	at("rollout", "start", "-f", next, "--reason", "r", "--stages", "50,25").want(t, exitUsage, "stages")
	at("rollout", "start", "-f", next, "--reason", "r", "--canary", "n9").want(t, exitError, "no member")
	at("rollout", "start", "-f", next, "--dry-run").want(t, exitOK, "100/day -> 50/day")
	at("rollout", "status").want(t, exitOK, "no rollouts")
	at("rollout", "start", "-f", next, "--reason", "halve it", "--abort-if", "deny_ratio=3,errors=2%").want(t, exitOK, "policy version 2")
	at("rollout", "status", "shop").want(t, exitOK, "version 2 beside 1, running at stage canary", "halve it")
	at("apply", next, "--yes").want(t, exitError, "rollout 2 of domain shop")
	at("rollout", "step", "shop").want(t, exitOK, "stage 25")
	at("rollout", "promote", "shop").want(t, exitOK, "promoted")
	at("rollout", "abort", "shop").want(t, exitError, "was promoted")
	if r := decode[body.Rollouts](t, at("rollout", "status", "-o", "json")).Rollouts; len(r) != 1 || r[0].Percent != 100 || r[0].Canary != "n1" {
		t.Errorf("status %+v, want one rollout at 100%% whose canary was the leader", r)
	}
	at("history", "shop", "--policy", "quota").want(t, exitOK, "4* ", "promote rollout 2", "2* ", "start rollout")
	at("rollback", "shop", "--to", "1", "--reason", "undo", "--yes").want(t, exitOK, "50/day -> 100/day")
}
