package cli

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

func TestRegionsInviteJoinAndRemove(t *testing.T) { bubble.Run(t, testRegionsInviteJoinAndRemove) }

func testRegionsInviteJoinAndRemove(t *testing.T) {
	listens := func(c *node.Config) { c.RegionAddr = "127.0.0.1:0" }
	eu, us := nodetest.Start(t, 1, listens).Nodes[0].Addresses(), nodetest.Start(t, 1, listens).Nodes[0].Addresses()
	at := func(a node.Addresses, args ...string) result {
		return weir(t, append(append([]string{"regions"}, args...), "--addr", a.GRPC)...)
	}
	at(eu, "invite").want(t, exitUsage, "--name", "--address")
	token := at(eu, "invite", "--name=eu", "--address", eu.Region).want(t, exitOK).out
	at(us, "join", token[:70]).want(t, exitUsage, "cut short")
	if r := at(us, "join", token[1:]).want(t, exitError, "neither a token"); strings.Contains(r.err, token[20:40]) {
		t.Errorf("the error quotes the token: %s", r.err)
	}
	at(us, "join", token, "--name=us", "--address", us.Region).want(t, exitOK, "us and eu are peers")
	at(us, "join", file(t, "token", "\ufeff"+token[:50]+"\r\n  "+token[50:]), "-o", "json").want(t, exitOK, `"peer": "eu"`)
	weirIn(t.Context(), token, "regions", "join", "-", "--addr", us.GRPC).want(t, exitOK, "are peers")
	at(eu, "remove", "us", "--reason=closed").want(t, exitOK, "each other region")
	at(eu, "remove", "us").want(t, exitError, "not a peer")
	weir(t, "audit", "list", "--addr", eu.GRPC, "-o", "json").
		want(t, exitOK, "regions.invite", "regions.accept", "region:us", "regions.remove", "closed", "at "+us.Region)

	fake := node.Addresses{GRPC: startFake(t).addr}
	at(fake).want(t, exitOK, "this is region r0", "asia")
	at(fake, "list", "-o", "json").want(t, exitOK, `"in_sync": false`)
}
