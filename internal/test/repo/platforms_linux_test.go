package repo

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

const (
	statelessServe = "weir serve --stateless --join shop:7946 --policies limits.yaml --gossip-keys gossip.keys"
	statelessProxy = "weir proxy --upstream http://127.0.0.1:8080 --join shop:7946 --policies limits.yaml --gossip-keys gossip.keys"
)

// newPlatform returns three hosts with the files of statelessServe. The name of their seeds does not resolve yet.
func newPlatform(t *testing.T, l layout) []*host {
	hosts := newNetwork(t, l, "a", "b", "c")
	keys := hosts[0].run("weir cert key gossip.keys > /dev/null; cat gossip.keys")
	for _, h := range hosts {
		h.write("gossip.keys", keys)
		h.write("limits.yaml", strings.Replace(fivePerDay, "site", "shop", 1))
	}
	return hosts
}

// The seeds resolve only once all nodes are ready, so each node must choose its address without them.
func TestFirstDeploymentOnThreeHosts(t *testing.T) {
	t.Parallel()
	swarm := layout{prefix: "10.0.0.", bits: "/24", isolated: "10.255.0.2/16"}
	fly := layout{prefix: "fdaa::", bits: "/64 nodad", isolated: "172.19.0.2/29"}
	for name, c := range map[string]struct {
		layout
		command string
	}{
		"serve on Swarm":      {swarm, statelessServe},
		"proxy on Fly.io":     {fly, statelessProxy},
		"embedded on Swarm":   {swarm, ""},
		"embedded on Fly.io":  {fly, ""},
		"serve in 100.64.0.0": {layout{prefix: "100.64.0.", bits: "/10"}, statelessServe},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosts := newPlatform(t, c.layout)
			if c.command == "" {
				testFirstEmbeddedDeployment(t, hosts, func(*host, *process.Process) {})
				return
			}
			nodes := startAll(hosts, func(*host) string { return sendingUser(c.command) })
			listAll(hosts, "shop")
			hosts[0].await(nodes[0], "weir cluster wait --members 3")
			wantOneCluster(t, hosts, "ann")
		})
	}
}

// The name first lists only an address of a former deployment. The default route leads there, on a network that does not
// connect the hosts. That address stays in the list.
func TestStaleSeedDoesNotDecideTheAddress(t *testing.T) {
	t.Parallel()
	hosts := newPlatform(t, layout{prefix: "10.0.0.", bits: "/24", isolated: "10.255.0.2/16"})
	for _, h := range hosts {
		h.run("ip route add default dev docker0; echo 10.9.0.9 shop >> /etc/hosts")
	}
	nodes := startAll(hosts, func(*host) string { return statelessServe })
	listAll(hosts, "shop")
	hosts[0].await(nodes[0], "weir cluster wait --members 3")
	wantOneCluster(t, hosts, "ann")
}

// The copies guess an address, move to the one that has the default route to a stale seed, and must then move once more.
func TestEmbeddedNodeCorrectsItsAddressAfterAStaleSeed(t *testing.T) {
	t.Parallel()
	hosts := newPlatform(t, layout{prefix: "10.0.0.", bits: "/24", isolated: "10.255.0.2/16"})
	for _, h := range hosts {
		h.run("ip link add vpn0 type bridge; ip address add 10.254.0.2/16 dev vpn0; ip link set vpn0 up; ip route add default dev vpn0")
	}
	testFirstEmbeddedDeployment(t, hosts, func(h *host, service *process.Process) {
		h.run("echo 10.9.0.9 shop >> /etc/hosts")
		h.await(service, "ss -Hlnt 'sport = 7946' | grep 10.254.0.2")
	})
}

// testFirstEmbeddedDeployment calls beforeSeeds for each copy once it serves, and then lists all copies under the seeds' name.
func testFirstEmbeddedDeployment(t *testing.T, hosts []*host, beforeSeeds func(*host, *process.Process)) {
	program := filepath.Join(t.TempDir(), "shop")
	if _, err := process.Output(exec.Command("go", "build", "-o", program, "./examples/embedded")); err != nil {
		t.Fatal(err)
	}
	const get = "curl -sSf -o /dev/null -H 'X-User: user-%d' -D - 127.0.0.1:8080"
	var copies []*process.Process
	for _, h := range hosts {
		copies = append(copies, h.launch("SECRET=the-secret-of-this-test exec "+program))
	}
	for i, h := range hosts {
		h.await(copies[i], fmt.Sprintf(get, 0))
		beforeSeeds(h, copies[i])
	}
	listAll(hosts, "shop")
	user := 0
	poll.Eventually(t, "one count at all copies", func() (err error) {
		user++
		var got string
		for _, h := range hosts {
			if got, err = h.try(fmt.Sprintf(get, user)); err != nil {
				return err
			}
		}
		if !strings.Contains(got, ";r=97;") {
			return fmt.Errorf("after three requests: %s", got)
		}
		return nil
	})
	for _, h := range hosts {
		if sockets := h.run("ss -Hlntu '( sport = 7946 or sport = 7071 )'"); strings.Count(sockets, h.addr) != 3 {
			t.Errorf("%s should bind three sockets to %s, and has:\n%s", h.name, h.addr, sockets)
		}
	}
}

// Each node advertises an address that only its own host reaches, as in a container behind Docker's default bridge.
func TestContainersOnThreeHostsSayThatTheyAreAlone(t *testing.T) {
	t.Parallel()
	for want, lastBytes := range map[string][]int{
		"a peer advertises this node's own address": {2, 2, 2},
		"this node hears a peer but cannot dial it": {2, 3, 4},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			hosts := newPlatform(t, ipv4)
			listAll(hosts, "shop")
			for i, h := range hosts {
				h.run(fmt.Sprintf("ip link add docker0 type bridge; ip address add 172.17.0.%d/16 dev docker0", lastBytes[i]))
				h.run(fmt.Sprintf("ip link set docker0 up; echo 172.17.0.%d > address", lastBytes[i]))
			}
			nodes := startAll(hosts, func(*host) string { return statelessServe + " --advertise $(< address)" })
			for i, h := range hosts {
				h.await(nodes[i], "weir doctor > report || code=$?; cat report; ((code == 3)) && grep -q 'admits the whole limit' report")
				if report := h.run("weir healthcheck; cat report"); !strings.Contains(report, want) {
					t.Errorf("at %s, the doctor prints:\n%s", h.name, report)
				}
			}
		})
	}
}
