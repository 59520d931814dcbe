package adapt_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/test/poll"
)

const signal bucket.Signal = 1

var (
	byLatency = loop.Settings{Signal: "orders", Control: loop.AIMD, Latency: 250 * time.Millisecond, Min: 0.1, Max: 1}
	slow      = loop.Figures{Count: 10, LatencySum: 10}
	fast      = loop.Figures{Count: 1000, LatencySum: 10}
)

// A network connects three regulators in memory, so that they can run on a fake clock.
type network struct {
	t     *testing.T
	nodes []*member

	mu     sync.Mutex
	leader int             // -1 for none
	cut    int             // the node that no question reaches, -1 for none
	stores []bucket.Factor // the factor that each node has applied, 0 for none
}

type member struct {
	*adapt.Regulator
	net      *network
	handlers map[string]func(context.Context, []byte) ([]byte, error)
}

func (m *member) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	m.handlers[topic] = h
}

func (m *member) Gather(ctx context.Context, topic string, question []byte) (map[string][]byte, map[string]error) {
	var cut int
	m.net.locked(func() { cut = m.net.cut })
	answers := map[string][]byte{}
	for i, to := range m.net.nodes {
		if i == cut {
			continue
		}
		answer, err := to.handlers[topic](ctx, question)
		if err != nil {
			m.net.t.Error(err)
		}
		answers[strconv.Itoa(i)] = answer
	}
	return answers, nil
}

func (n *network) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// run runs a test against three nodes, of which the first leads and the last is the busiest.
func run(t *testing.T, set loop.Settings, test func(*network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t, cut: -1, stores: make([]bucket.Factor, 3)}
		for i := range n.stores {
			m := &member{net: n, handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
			m.Regulator = adapt.New(adapt.Config{
				Cluster: m, Logger: slog.New(slog.DiscardHandler),
				Leading: func() (is bool) { n.locked(func() { is = n.leader == i }); return is },
				Signals: func() []policy.Signal { return []policy.Signal{{ID: signal, Domain: "*", Settings: &set}} },
				Apply:   func(f map[bucket.Signal]bucket.Factor) { n.locked(func() { n.stores[i] = f[signal] }) },
				CPU:     func() float64 { return 0.45 * float64(i) },
			})
			n.nodes = append(n.nodes, m)
		}
		for _, m := range n.nodes {
			go m.Run(t.Context())
			time.Sleep(time.Millisecond) // the nodes tick in order, and before the test looks
		}
		test(n)
	})
}

// after lets seconds pass and compares the factors of all nodes.
func (n *network) after(seconds time.Duration, want ...bucket.Factor) {
	n.t.Helper()
	time.Sleep(seconds * time.Second)
	var got []bucket.Factor
	n.locked(func() { got = slices.Clone(n.stores) })
	if !slices.Equal(got, want) {
		n.t.Fatalf("factors = %v, want %v", got, want)
	}
}

func TestLeaderJoinsTheReportsOfAllNodes(t *testing.T) {
	run(t, byLatency, func(n *network) {
		n.nodes[1].Hear("shop", "orders", slow)
		n.nodes[2].Hear("shop", "orders", fast)
		n.after(1, 1000, 1000, 1000)
		n.nodes[1].Hear("shop", "orders", slow)
		n.after(1, 700, 700, 700)
		n.after(9, 700, 700, 700)
		n.after(1, 750, 750, 750) // ten seconds without a report
		n.after(5, 0, 0, 0)
	})
}

func TestFactorsReturnWithoutALeader(t *testing.T) {
	run(t, byLatency, func(n *network) {
		n.nodes[1].Hear("shop", "orders", slow)
		n.after(1, 700, 700, 700)
		n.locked(func() { n.leader = -1 })
		n.after(2, 700, 700, 700)
		n.nodes[1].Hear("shop", "orders", slow)
		n.after(1, 750, 750, 750)
		n.after(5, 0, 0, 0)
		n.locked(func() { n.leader = 0 })
		n.after(1, 0, 0, 0) // the report is too old
	})
}

func TestNewLeaderContinuesFromTheNewestRound(t *testing.T) {
	run(t, byLatency, func(n *network) {
		n.locked(func() { n.cut = 2 })
		n.nodes[1].Hear("shop", "orders", slow)
		n.after(3, 700, 700, 0)
		n.locked(func() { n.leader, n.cut = 2, 0 })
		n.nodes[1].Hear("shop", "orders", slow)
		n.after(1, 700, 490, 490)
	})
}

func TestLateRoundIsIgnored(t *testing.T) {
	run(t, byLatency, func(n *network) {
		n.nodes[1].Hear("shop", "orders", slow)
		n.after(2, 700, 700, 700)
		n.nodes[0].Gather(n.t.Context(), "adapt.publish", []byte(`{"round":1}`))
		n.after(0, 700, 700, 700)
	})
}

func TestCPUOfTheBusiestNodeCounts(t *testing.T) {
	run(t, loop.Settings{Signal: loop.CPUSignal, Control: loop.AIMD, CPU: 0.8, Min: 0.1, Max: 1}, func(n *network) {
		n.after(1, 700, 700, 700)
	})
}

func TestCPUMeterSeesWork(t *testing.T) {
	meter := adapt.CPUMeter()
	poll.Eventually(t, "processor time is counted", func() error {
		if used := meter(); used <= 0 || used > 1 {
			return fmt.Errorf("fraction in use = %v", used)
		}
		return nil
	})
}
