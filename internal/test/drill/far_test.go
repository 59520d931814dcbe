//go:build slow

package drill

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/network"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var roundTrip = flag.Duration("round-trip", 200*time.Millisecond, "between the nodes of TestDistance")

// newFarCluster returns three nodes with the default timeouts, which talk through a network of this process.
func newFarCluster(t *testing.T) ([]*node, *network.Network) {
	const peerPort, gossipPort = 7071, 7946
	nodes, block := newCluster(t, 3), byte(20+os.Getpid()%200) // so that several runs do not meet
	var ends []network.Node
	var seeds []string
	for i, n := range nodes {
		end := network.Node{
			Name: n.ID, TCP: []uint16{peerPort, gossipPort}, UDP: []uint16{gossipPort},
			Bound: netip.AddrFrom4([4]byte{127, block, 3, byte(i + 1)}), Advertised: netip.AddrFrom4([4]byte{127, block, 4, byte(i + 1)}),
		}
		ends, seeds = append(ends, end), append(seeds, fmt.Sprint(end.Advertised, ":", gossipPort))
	}
	for i, n := range nodes {
		n.Args = []string{
			"serve", "--data-dir", n.Dir, "--grpc-addr", n.GRPC, "--http-addr", n.HTTP, "--bootstrap-expect", "3",
			"--peer-addr", fmt.Sprint(ends[i].Bound, ":", peerPort), "--gossip-addr", fmt.Sprint(ends[i].Bound, ":", gossipPort),
			"--advertise", ends[i].Advertised.String(), "--join", strings.Join(seeds, ","),
		}
	}
	links, err := network.Listen(ends)
	must(t, err)
	t.Cleanup(func() { must(t, links.Close()) })
	return nodes, links
}

// A tally is what the clients of one key have seen.
type tally struct{ allowed, inexact int }

// askDuring has clients use the quotas of new keys through a node while do runs. It fails the test unless every
// check is allowed by an owner, and every key has in the end what the clients have left of it.
func askDuring(n *node, what string, do func()) {
	const clients, each = 100, 10 // keys
	check := func(key int, peek bool) (*weirv1.CheckResponse, error) {
		return n.Check(n.t.Context(), &weirv1.CheckRequest{Domain: "quota", Peek: peek, Attributes: []*weirv1.Attribute{
			{Key: "mode", Value: []string{"default", "strict"}[key%2]}, {Key: "client", Value: fmt.Sprint(what, key)},
		}})
	}
	tallies, slowest := make([]tally, clients*each), make([]time.Duration, clients)
	ctx, done := context.WithCancel(n.t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done()
	for c := range clients {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key, asked := c*each+i%each, time.Now()
				if r, err := check(key, false); err != nil || r.GetDegraded() || !r.GetAllowed() {
					tallies[key].inexact++
				} else {
					tallies[key].allowed++
				}
				slowest[c] = max(slowest[c], time.Since(asked))
				time.Sleep(100 * time.Millisecond)
			}
			for key := c * each; key < (c+1)*each; key++ {
				r, err := check(key, true)
				if used := tallies[key]; used.inexact > 0 || err != nil || r.GetRemaining() != uint64(1000-used.allowed) {
					n.t.Errorf("%s: key %d after %+v: %v, %v", what, key, used, r, err)
				}
			}
		})
	}
	began := time.Now()
	do()
	took := time.Since(began)
	done()
	wg.Wait()
	checks, longest := 0, time.Duration(0)
	for key, used := range tallies {
		checks, longest = checks+used.allowed+used.inexact, max(longest, slowest[key/each])
	}
	n.t.Logf("%s took %v, with %d checks of at most %v", what, took, checks, longest)
}

// leaderFirst returns the nodes with raft's leader at the front.
func leaderFirst(nodes []*node) (sorted []*node) {
	poll.Eventually(nodes[0].t, "a leader", poll.True(func() bool {
		for i, n := range nodes {
			if n.metric(`weir_raft_state{state="leader"}`) == 1 {
				sorted = append(append([]*node{n}, nodes[:i]...), nodes[i+1:]...)
			}
		}
		return sorted != nil
	}))
	return sorted
}

func TestDistance(t *testing.T) {
	nodes, links := newFarCluster(t)
	links.Shape(network.Shape{RoundTrip: *roundTrip})
	start(nodes...)
	sharing(nodes...)
	chargeCustomers(nodes[0])
	cluster := func(at *node, args ...string) {
		t.Helper()
		_, err := weir(t, append(append([]string{"cluster"}, args...), "--addr", at.GRPC)...)
		must(t, err)
	}

	nodes = leaderFirst(nodes)
	askDuring(nodes[1], "SIGTERM of the leader", func() { process.Stop(syscall.SIGTERM, nodes[0]) })
	if log := nodes[0].Logged(); strings.Contains(log, "drain failed") {
		t.Error("the drain has not ended in its time")
	}
	askDuring(nodes[1], "its return", func() {
		start(nodes[0])
		sharing(nodes...)
		cluster(nodes[1], "wait")
	})
	must(t, exact(nodes[0]))

	nodes = leaderFirst(nodes)
	began := time.Now()
	process.Stop(syscall.SIGKILL, nodes[0])
	sharing(nodes[1:]...)
	poll.Eventually(t, "owners to decide again", func() error { return exact(nodes[1]) })
	t.Logf("owners decide again %v after the leader was killed", time.Since(began))
	start(nodes[0])
	sharing(nodes...)
	cluster(nodes[1], "wait")

	nodes = leaderFirst(nodes)
	askDuring(nodes[1], "the drain of a follower", func() { cluster(nodes[1], "drain", nodes[2].ID) })
	must(t, exact(nodes[1]))
}

func TestFollowerCatchesUpOverANarrowLink(t *testing.T) {
	nodes, links := newFarCluster(t)
	start(nodes...)
	sharing(nodes...)
	nodes[0].applied(quotas)
	process.Stop(syscall.SIGTERM, nodes[2])

	const clients = 130_000 // 24 MB
	var records strings.Builder
	for i := range clients {
		fmt.Fprintf(&records, `{"domain":"quota","id":"client-%06d","note":"%s"}`+"\n", i, strings.Repeat("x", 135))
	}
	file := filepath.Join(t.TempDir(), "clients.json")
	must(t, os.WriteFile(file, []byte(records.String()), 0o600))
	_, err := weir(t, "clients", "apply", "-f", file, "--addr", nodes[0].GRPC)
	must(t, err)

	links.Shape(network.Shape{Rate: 40_000_000 / 8})
	began := time.Now()
	start(nodes[2])
	poll.Eventually(t, "the last record", func() error {
		_, err := weir(t, "clients", "get", "quota", fmt.Sprintf("client-%06d", clients-1), "--addr", nodes[2].GRPC)
		return err
	})
	t.Logf("the follower has %d MB of records after %v", records.Len()/1e6, time.Since(began))
}
