package cli

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var doctorNodes = flag.Int("doctor-nodes", 0, "play each half-failure at the leader and at a follower of so many nodes")

// findings are what weir doctor -o json prints.
type findings struct {
	Leader   string
	Problems []struct {
		Name, Cause string
		Labels      map[string]string
	}
}

// blamed returns the nodes that the problems name as their cause.
func (f findings) blamed() (nodes []string) {
	for _, p := range f.Problems {
		for _, label := range []string{"instance", "peer", "member"} {
			if id := p.Labels[label]; id != "" && !slices.Contains(nodes, id) {
				nodes = append(nodes, id)
			}
		}
	}
	return nodes
}

func addressesOf(nodes ...*nodetest.Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Addresses().GRPC)
	}
	return strings.Join(all, ",")
}

// repeat calls step with a pause after each call, until stop is called or the test ends.
func repeat(t *testing.T, pause time.Duration, step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			step(ctx)
			_ = await.Sleep(ctx, pause)
		}
	})
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

const perUser = `{domain: shop, policies: [{name: p, key: [user], limits: [{algorithm: fixed_window, rate: 1000/d}]}]}`

// busyCluster starts nodes that each have a host of their own and get checks of new keys.
func busyCluster(t *testing.T, size int) *nodetest.Cluster {
	c := nodetest.Start(t, size, func(cfg *node.Config) {
		host := "127.0.1." + cfg.NodeID[1:]
		_, port, _ := strings.Cut(cfg.GossipAddr, ":")
		cfg.PeerAddr, cfg.GossipAddr = host+":7071", host+":"+port
	})
	c.Apply(c.Nodes[0], perUser)
	time.Sleep(5 * time.Second) // the replicas fill meanwhile
	for _, n := range c.Nodes {
		user := 0
		repeat(t, 500*time.Millisecond, func(ctx context.Context) {
			batch := &weirv1.CheckBatchRequest{}
			for range 40 {
				user++
				attributes := []*weirv1.Attribute{{Key: "user", Value: fmt.Sprint(n.ID(), user)}}
				batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "shop", Attributes: attributes})
			}
			_, _ = n.Limiter.CheckBatch(ctx, batch) // the doctor is tested, and not the verdicts
		})
	}
	return c
}

// A halfFailure is a fault between one node and all others. accepted applies to what they open, and dialled to what it opens.
type halfFailure struct {
	name              string
	accepted, dialled *memnet.Fault
	on                time.Duration // if set, the fault is in force for so long in each second
}

func (f halfFailure) begin(t *testing.T, faulty *nodetest.Node, all []*nodetest.Node) (end func()) {
	hostOf := func(n *nodetest.Node) netip.Addr { return netip.MustParseAddrPort(n.Addresses().Peer).Addr() }
	var faults []memnet.Fault
	add := func(pattern *memnet.Fault, from, to *nodetest.Node) {
		if pattern != nil && from != to {
			fault := *pattern
			fault.From, fault.To = hostOf(from), hostOf(to)
			faults = append(faults, fault)
		}
	}
	for _, other := range all {
		add(f.accepted, other, faulty)
		add(f.dialled, faulty, other)
	}
	if f.on == 0 {
		return bubble.Network().Add(faults...)
	}
	return repeat(t, time.Second-f.on, func(ctx context.Context) {
		defer bubble.Network().Add(faults...)()
		_ = await.Sleep(ctx, f.on)
	})
}

func TestDoctorNamesTheNodeThatHalfWorks(t *testing.T) {
	dropTCP, stallLarge := &memnet.Fault{Drop: true, Network: memnet.TCP}, &memnet.Fault{StallAbove: 1400}
	playsAll := slow.Enabled || *doctorNodes > 0
	for i, f := range []halfFailure{
		{name: "peer-port", accepted: &memnet.Fault{Drop: true, Port: 7071}},
		{name: "cannot-dial", dialled: dropTCP},
		{name: "large-writes", accepted: stallLarge, dialled: stallLarge},
		{name: "short-stalls", accepted: dropTCP, dialled: dropTCP, on: 400 * time.Millisecond},
		{name: "late-responses", accepted: &memnet.Fault{Delay: 400 * time.Millisecond, Direction: memnet.Responses, Network: memnet.TCP}},
	} {
		if i > 0 && !playsAll {
			break
		}
		if *doctorNodes > 0 || i%2 == 0 {
			bubble.Subtest(t, f.name+"-at-leader", func(t *testing.T) { testHalfFailure(t, f, true) })
		}
		if *doctorNodes > 0 || i%2 == 1 {
			bubble.Subtest(t, f.name+"-at-follower", func(t *testing.T) { testHalfFailure(t, f, false) })
		}
	}
}

func testHalfFailure(t *testing.T, f halfFailure, atLeader bool) {
	c := busyCluster(t, max(*doctorNodes, 3))
	doctor := func(args ...string) result {
		return weir(t, append([]string{"doctor", "--addr", addressesOf(c.Nodes...)}, args...)...)
	}
	leader := decode[findings](t, doctor("-o", "json").want(t, exitOK)).Leader
	faulty := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodetest.Node) bool { return (n.ID() == leader) == atLeader })]
	end := f.begin(t, faulty, c.Nodes)
	defer end()
	time.Sleep(time.Minute)
	// The faulty node alone may not know more than that nobody answers it.
	asked := []string{addressesOf(c.Nodes...)}
	for _, n := range c.Nodes {
		if n != faulty {
			asked = append(asked, addressesOf(n))
		}
	}
	for _, addrs := range asked {
		r := weir(t, "doctor", "-o", "json", "--addr", addrs).want(t, exitDenied)
		blamed := decode[findings](t, r).blamed()
		if !slices.Equal(blamed, []string{faulty.ID()}) || strings.Contains(r.out, "there is no leader") {
			t.Errorf("the doctor at %s blames %v, want %s alone, and a leader:\n%s", addrs, blamed, faulty.ID(), r.out)
		}
	}
	doctor().want(t, exitDenied, "critical: "+faulty.ID()+" runs, but its links fail", "seen by")
}

func TestAllIsWellAfterARollingRestart(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testAllIsWellAfterARollingRestart)
}

func testAllIsWellAfterARollingRestart(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], perUser)
	nodes := slices.Clone(c.Nodes)
	for range 3 { // even three in a row
		for i, n := range nodes {
			c.Leave(n)
			nodes[i] = c.Restart(n)
			time.Sleep(5 * time.Second)
		}
	}
	weir(t, "doctor", "--addr", addressesOf(nodes...)).want(t, exitOK, "note: at n1, n2, n3: this node has restarted often")
	time.Sleep(2*time.Minute - 5*time.Second)
	weir(t, "doctor", "--addr", addressesOf(nodes...)).want(t, exitOK, "all is well: 3 nodes")
}

func TestDoctorNamesANodeThatKeepsRestarting(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testDoctorNamesANodeThatKeepsRestarting)
}

func testDoctorNamesANodeThatKeepsRestarting(t *testing.T) {
	c := nodetest.Start(t, 3)
	asked, n := c.Nodes[0], c.Nodes[2]
	for range 3 {
		c.Kill(n)
		n = c.Restart(n)
		time.Sleep(15 * time.Second)
	}
	weir(t, "doctor", "--addr", addressesOf(asked)).want(t, exitDenied, "at n3: this node keeps restarting", "last_stop_was_orderly=false")
	time.Sleep(90 * time.Second)
	weir(t, "doctor", "--addr", addressesOf(asked)).want(t, exitOK, "all is well")
}

func TestDoctorNamesANodeThatRests(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testDoctorNamesANodeThatRests)
}

func testDoctorNamesANodeThatRests(t *testing.T) {
	c := busyCluster(t, 3)
	doctor := func(args ...string) result {
		return weir(t, append([]string{"doctor", "--addr", addressesOf(c.Nodes...)}, args...)...)
	}
	leader := decode[findings](t, doctor("-o", "json").want(t, exitOK)).Leader
	faulty := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodetest.Node) bool { return n.ID() != leader })]
	drop := &memnet.Fault{Drop: true, Network: memnet.TCP}
	for range 2 {
		end := halfFailure{accepted: drop, dialled: drop}.begin(t, faulty, c.Nodes)
		time.Sleep(8 * time.Second)
		end()
		time.Sleep(30 * time.Second)
	}
	doctor().want(t, exitDenied, "about "+faulty.ID()+": node gets no partitions", "rest=40s")
	time.Sleep(20 * time.Second)
	if r := doctor(); strings.Contains(r.out, "gets no partitions") {
		t.Errorf("the rest is over, but the doctor prints:\n%s", r.out)
	}
}

func TestDoctorNamesBlockedGossip(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testDoctorNamesBlockedGossip)
}

func testDoctorNamesBlockedGossip(t *testing.T) {
	c := nodetest.Start(t, 3)
	end := bubble.Network().Add(memnet.Fault{Drop: true, Network: memnet.UDP})
	time.Sleep(45 * time.Second)
	weir(t, "doctor", "--addr", addressesOf(c.Nodes...)).want(t, exitDenied, "at n1, n2, n3: gossip reaches a node over TCP, but not over UDP")
	end()
	time.Sleep(20 * time.Second)
	weir(t, "doctor", "--addr", addressesOf(c.Nodes...)).want(t, exitOK, "all is well")
}

func TestLatePingsAloneAreANote(t *testing.T) { bubble.Run(t, testLatePingsAloneAreANote) }

func testLatePingsAloneAreANote(t *testing.T) {
	c := nodetest.Start(t, 3)
	time.Sleep(5 * time.Second)
	end := bubble.Network().Add(memnet.Fault{Delay: 80 * time.Millisecond})
	time.Sleep(10 * time.Second)
	end()
	weir(t, "doctor", "--addr", addressesOf(c.Nodes...)).want(t, exitOK, "note: about n1: node has responded to many of its last pings late")
}
