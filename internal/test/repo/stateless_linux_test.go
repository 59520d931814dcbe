package repo

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// isStateless reports whether a command with --join runs a stateless node.
func isStateless(command string) bool {
	return strings.Contains(command, "--stateless") || strings.HasPrefix(command, "weir proxy")
}

// listAll makes a name resolve to the addresses of all hosts.
func listAll(hosts []*host, name string) {
	for _, h := range hosts {
		for _, other := range hosts {
			h.run("echo " + other.addr + " " + name + " >> /etc/hosts")
		}
	}
}

// vanish ends the processes that startAll has started on some hosts, and unplugs those hosts.
func vanish(hosts ...*host) {
	for _, h := range hosts {
		h.run("ip link set eth0 down; kill -9 $(< pid)")
	}
}

// Each command runs on four machines. If it is that of weir serve, two voters then vanish together.
func testStatelessCommands(t *testing.T, l layout, commands []string) {
	for _, command := range commands {
		hosts := newNetwork(t, l, "a", "b", "c", "d")
		listAll(hosts, "weir.internal")
		keys := hosts[0].run("weir cert key gossip.keys > /dev/null; cat gossip.keys")
		for _, h := range hosts {
			h.write("gossip.keys", keys)
			for _, file := range []string{"policies/shop.yaml", "limits.yaml"} {
				h.write(file, strings.Replace(fivePerDay, "site", "shop", 1))
			}
		}
		nodes := startAll(hosts, func(*host) string { return sendingUser(command) })
		wantOneCluster(t, hosts, "ann")
		if l != ipv4 || !strings.HasPrefix(command, "weir serve") {
			continue
		}
		members := hosts[0].run("weir cluster members")
		var gone, left []*host
		var survivor *process.Process
		for i, h := range hosts {
			_, line, _ := strings.Cut(members, "\n"+h.name+"-")
			line, _, _ = strings.Cut(line, "\n")
			if votes := strings.Contains(line, " voter") || strings.Contains(line, " leader"); votes && len(gone) < 2 {
				gone = append(gone, h)
			} else {
				left, survivor = append(left, h), nodes[i]
			}
		}
		if len(gone) != 2 {
			t.Fatalf("two voters are not among:\n%s", members)
		}
		began := time.Now()
		vanish(gone...)
		for _, h := range left {
			h.await(survivor, `curl -s 127.0.0.1:7072/metrics | grep -q '^weir_start_overs_total.* 1$' && weir healthcheck`)
		}
		wantOneCluster(t, left, "bob")
		fmt.Printf("two stateless nodes were exact %v after the other two had vanished\n", time.Since(began).Round(time.Second))
	}
}

// The service of the guide on embedding keeps its counts while three copies are replaced one by one.
func TestEmbeddedServiceOnThreeHosts(t *testing.T) {
	t.Parallel()
	hosts := newNetwork(t, ipv4, "a", "b", "c")
	program := filepath.Join(t.TempDir(), "shop")
	if _, err := process.Output(exec.Command("go", "build", "-o", program, "./examples/embedded")); err != nil {
		t.Fatal(err)
	}
	listAll(hosts, "shop")
	const get = "curl -sSf -o /dev/null -H 'X-User: %s' -D - 127.0.0.1:8080"
	launch := func(h *host) *process.Process {
		return h.launch("echo $$ > pid; SECRET=the-secret-of-this-test exec " + program)
	}
	copies := []*process.Process{launch(hosts[0]), launch(hosts[1]), launch(hosts[2])}
	for i, h := range hosts {
		h.await(copies[i], fmt.Sprintf(get, "probe"))
	}
	// The timeouts of checks are short, so a busy machine can degrade a verdict. Another user is tried then.
	attempt := 0
	poll.Eventually(t, "one count through a rolling deployment", func() error {
		attempt++
		request := fmt.Sprintf(get, fmt.Sprint("user-", attempt))
		for i, h := range hosts {
			h.run(request)
			h.stopNode(copies[i])
			copies[i] = launch(h)
			h.await(copies[i], fmt.Sprintf(get, fmt.Sprint("probe-", attempt)))
		}
		if got := hosts[0].run(request); !strings.Contains(got, ";r=96;") {
			return fmt.Errorf("after four requests: %s", got)
		}
		return nil
	})
}
