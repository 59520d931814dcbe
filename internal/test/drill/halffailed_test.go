//go:build slow && linux

package drill

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ownNamespace is set in the environment of a test process that has a network namespace to itself.
const ownNamespace = "DRILL_OWN_NETWORK"

const daily = "domain: shop\npolicies: [{name: daily, key: [client], limits: [{algorithm: fixed_window, rate: %d/366d}]}]\n"

// TestHalfFailedLeader breaks the leader's connections to its peers with nftables. The other nodes must become exact
// again while the rules stand.
func TestHalfFailedLeader(t *testing.T) {
	needBinary(t)
	if os.Getenv(ownNamespace) == "" {
		runInOwnNamespace(t)
		return
	}
	runTool(t, "", "ip", "link", "set", "lo", "mtu", "1500", "up")
	for _, tt := range []struct{ name, rules string }{
		{"peer port drops", "ip daddr HOST tcp dport 7071 drop"},
		{"peer port refuses", "ip daddr HOST tcp dport 7071 reject with tcp reset"},
		{"cannot dial", "ip saddr HOST tcp dport 7071 drop"},
		{"large packets are lost", "ip saddr HOST meta length > 1400 drop; ip daddr HOST meta length > 1400 drop"},
		{"30 % loss", "ip saddr HOST numgen random mod 100 < 30 drop; ip daddr HOST numgen random mod 100 < 30 drop"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			failLeader(t, func(_ *node, host string) {
				rules := strings.ReplaceAll(tt.rules, "HOST", host)
				runTool(t, "table ip weir { chain faults { type filter hook input priority 0; "+rules+"; }; }\n", "nft", "-f", "-")
				t.Cleanup(func() { runTool(t, "", "nft", "delete", "table", "ip", "weir") })
			})
		})
	}
	t.Run("stopped 400 ms a second", func(t *testing.T) {
		failLeader(t, func(leader *node, _ string) {
			repeat(t, func(ctx context.Context) {
				_ = leader.Signal(syscall.SIGSTOP) // the test fails later if the process is gone
				_ = await.Sleep(ctx, 400*time.Millisecond)
				_ = leader.Signal(syscall.SIGCONT)
				_ = await.Sleep(ctx, 600*time.Millisecond)
			})
		})
	})
}

// runInOwnNamespace runs the test again in a new network namespace, so that its rules touch no other process.
func runInOwnNamespace(t *testing.T) {
	for _, tool := range []string{"nft", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is missing: install nftables and iproute2", tool)
		}
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-weir="+*binary)
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), ownNamespace+"=1"), t.Output(), t.Output()
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := child.Start(); err != nil {
		t.Skipf("a network namespace needs root: %v", err)
	}
	must(t, child.Wait())
}

func runTool(t *testing.T, input, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, out)
	}
}

// repeat calls step again and again until the test ends.
func repeat(t *testing.T, step func(context.Context)) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		for t.Context().Err() == nil {
			step(t.Context())
		}
	})
}

// failLeader starts three nodes, spends some keys, and calls fail with the leader and the IP address of its peer port.
func failLeader(t *testing.T, fail func(leader *node, host string)) {
	const spentKeys, limit = 60, 10
	nodes := newCluster(t, 3, "--forward-timeout", "250ms", "--bootstrap-expect", "3")
	host := func(place int) string { return fmt.Sprint("127.0.1.", place+1) }
	for place, n := range nodes {
		n.Args = append(n.Args, "--peer-addr", host(place)+":7071")
	}
	start(nodes...)
	nodes[0].applied(fmt.Sprintf(daily, limit))
	_, err := weir(t, "cluster", "wait", "--addr", nodes[0].GRPC, "--members", "3")
	must(t, err)
	members, err := nodes[0].ListMembers(t.Context(), new(weirv1.ListMembersRequest))
	must(t, err)
	place := slices.IndexFunc(nodes, func(n *node) bool { return n.ID == members.GetLeader() })
	healthy := slices.Delete(slices.Clone(nodes), place, place+1)
	for client := range spentKeys {
		all := visit("shop", "any", client)
		all.Hits = limit
		v, err := healthy[0].Check(t.Context(), all)
		if err != nil || !v.GetAllowed() || v.GetDegraded() {
			t.Fatalf("before the fault, a key gets %v, %v", v, err)
		}
	}
	time.Sleep(time.Second)

	began := time.Now()
	fail(nodes[place], host(place))
	unused, exactSince := spentKeys, began
	for round := 0; time.Since(exactSince) < 10*time.Second; round++ {
		batch := make([]*weirv1.CheckRequest, 100) // its copies need large packets
		for i := range batch {
			batch[i] = visit("shop", "any", unused)
			unused++
		}
		if healthy[round%2].refusals(batch...) > 0 {
			exactSince = time.Now()
		}
		if time.Since(began) > 2*time.Minute {
			t.Fatal("the healthy nodes have not been exact for 10 s in a row")
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Logf("exact again after %v", exactSince.Sub(began).Round(100*time.Millisecond))
	for client := range spentKeys {
		v, err := healthy[client%2].Check(t.Context(), visit("shop", "any", client))
		if err != nil || v.GetAllowed() {
			t.Errorf("a spent key gets %v, %v", v, err)
		}
	}
	poll.Eventually(t, "a policy change", func() error { return healthy[0].apply(fmt.Sprintf(daily, limit-1)) })
}
