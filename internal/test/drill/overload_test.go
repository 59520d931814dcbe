//go:build slow

package drill

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/test/flood"
	"github.com/weir-io/weir/internal/test/process"
)

var floodTime = flag.Duration("flood", 0, "length of each flood of TestOverload and TestHotKey")

const bystanders = `domain: bank
policies:
  - {name: good, match: {kind: good}, key: [client], limits: [{algorithm: token_bucket, rate: 10/s}]}
  - {name: strict, match: {kind: strict}, key: [client], partition_mode: strict, limits: [{algorithm: token_bucket, rate: 10/s}]}
  - {name: spent, match: {kind: spent}, key: [client], limits: [{algorithm: fixed_window, rate: 1000/366d}]}
`

const bystanderKeys = 16 // each asks at about 60 % of 10/s

// floodable starts nodes with the default timeouts, and returns their addresses by protocol.
func floodable(t *testing.T, size int) ([]*node, map[flood.Protocol][]string) {
	if *floodTime == 0 {
		t.Skip("run `make bench NAME=overload`")
	}
	nodes := newCluster(t, size, "--forward-timeout", "250ms", "--bootstrap-expect", fmt.Sprint(size))
	addrs := map[flood.Protocol][]string{}
	for _, n := range nodes {
		redis := process.Addr(t)
		n.Args = append(n.Args, "--resp-addr", redis)
		for p, addr := range map[flood.Protocol]string{flood.GRPC: n.GRPC, flood.Envoy: n.GRPC, flood.HTTP: n.HTTP, flood.Redis: redis} {
			addrs[p] = append(addrs[p], addr)
		}
	}
	start(nodes...)
	nodes[0].applied(flood.Document)
	nodes[0].applied(bystanders)
	_, err := weir(t, "cluster", "wait", "--addr", nodes[0].GRPC, "--members", fmt.Sprint(size))
	must(t, err)
	for client := range bystanderKeys {
		all := visit("bank", "spent", client)
		all.Hits = 1000
		if nodes[0].refusals(all) != 0 {
			t.Fatal("a key could not be spent")
		}
	}
	return nodes, addrs
}

func endingIn(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// harm is what the clients of another domain saw.
type harm struct {
	mu                      sync.Mutex
	took                    []time.Duration
	wrong, degraded, failed int
	// strict counts the wrong verdicts that denied a strict key.
	strict int
}

// ask has good and spent clients ask until ctx ends.
func (h *harm) ask(ctx context.Context, nodes []*node) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for i := 0; ctx.Err() == nil; i++ {
		for _, kind := range []string{"good", "strict", "spent"} {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flood.Deadline)
				defer cancel()
				began := time.Now()
				v, err := nodes[i%len(nodes)].Check(ctx, visit("bank", kind, i%bystanderKeys))
				h.mu.Lock()
				defer h.mu.Unlock()
				h.took = append(h.took, time.Since(began))
				switch {
				case err != nil:
					h.failed++
				case v.GetAllowed() == (kind == "spent"):
					h.wrong++
					if kind == "strict" {
						h.strict++
					}
				case v.GetDegraded():
					h.degraded++
				}
			})
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// TestOverload prints the verdicts a second under overload as a share of the peak. It fails for harm to another
// domain or to the cluster, and never for speed.
func TestOverload(t *testing.T) {
	const backlog = "batches-with-backlog"
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			nodes, addrs := floodable(t, size)
			for _, tt := range []struct {
				name            string
				protocol        flood.Protocol
				checks, callers int
			}{
				{"unary", flood.GRPC, 1, 64}, {"batches", flood.GRPC, 1000, 8}, {backlog, flood.GRPC, 1000, 8},
				{"envoy", flood.Envoy, 1, 64},
				{"http", flood.HTTP, 1, 64}, {"http-batches", flood.HTTP, 1000, 8}, {"redis", flood.Redis, 100, 32},
			} {
				t.Run(tt.name, func(t *testing.T) {
					f, err := flood.New(flood.Config{
						Protocol: tt.protocol, Addrs: addrs[tt.protocol], Checks: tt.checks, Backlog: tt.name == backlog,
					})
					must(t, err)
					defer f.Close()
					overload(t, nodes, f, tt.callers)
				})
			}
		})
	}
}

// TestOverloadOnSeparateCores gives the nodes one core and the generator another. On shared cores, the generator's work
// for the further calls counts against the nodes.
func TestOverloadOnSeparateCores(t *testing.T) {
	if _, err := exec.LookPath("taskset"); err != nil || *floodTime == 0 || runtime.NumCPU() < 2 {
		t.Skip("run `make bench NAME=overload` on a machine with taskset and two cores")
	}
	defer runOnCores(t, fmt.Sprint("0-", runtime.NumCPU()-1))
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			runOnCores(t, "0")
			nodes, addrs := floodable(t, size)
			runOnCores(t, "1")
			f, err := flood.New(flood.Config{Addrs: addrs[flood.GRPC], Checks: 1000, Backlog: true})
			must(t, err)
			defer f.Close()
			overload(t, nodes, f, 8)
		})
	}
}

// runOnCores confines this process, and those that it starts afterwards, to a list of cores.
func runOnCores(t *testing.T, cores string) {
	out, err := exec.Command("taskset", "--all-tasks", "--cpu-list", "--pid", cores, fmt.Sprint(os.Getpid())).CombinedOutput()
	if err != nil {
		t.Fatalf("taskset: %v: %s", err, out)
	}
	runtime.SetDefaultGOMAXPROCS()
}

func overload(t *testing.T, nodes []*node, f *flood.Flood, callers int) {
	f.Callers(endingIn(t, time.Second/2), callers)
	var peak float64
	peakCores := coresOf(nodes, func() { peak = f.Callers(endingIn(t, *floodTime/2), callers).Verdicts })
	t.Logf("peak: %.0f verdicts/s with %d callers", peak, callers)
	for _, load := range []struct {
		name string
		run  func(context.Context) flood.Result
	}{
		{"10 x the callers", func(ctx context.Context) flood.Result { return f.Callers(ctx, 10*callers) }},
		{"2 x the rate", func(ctx context.Context) flood.Result { return f.Pace(ctx, 2*peak) }},
		{"4 x the rate", func(ctx context.Context) flood.Result { return f.Pace(ctx, 4*peak) }},
		{"5 x the rate", func(ctx context.Context) flood.Result { return f.Pace(ctx, 5*peak) }},
		{"10 x the rate", func(ctx context.Context) flood.Result { return f.Pace(ctx, 10*peak) }},
	} {
		var h harm
		var wg sync.WaitGroup
		before, decidedBefore := disturbances(nodes), decided(nodes)
		ctx, began := endingIn(t, *floodTime), time.Now()
		cpu := adapt.CPUTime()
		wg.Go(func() { h.ask(ctx, nodes) })
		var decisions float64
		wg.Go(func() {
			<-ctx.Done() // verdicts are counted until then, and a backlog is decided for longer
			decisions = (decided(nodes) - decidedBefore) / time.Since(began).Seconds()
		})
		var r flood.Result
		cores := coresOf(nodes, func() { r = load.run(ctx) })
		wg.Wait()
		share := float64(adapt.CPUTime()-cpu) / float64(time.Since(began)) / float64(runtime.NumCPU())
		slices.Sort(h.took)
		t.Logf("%-16s sent %.2f, decided %.2f, verdicts %.2f (%.2f by processor time), refused %.2f; "+
			"generator %2.0f %% of the cores; other domain: median %v, %d of %d failed",
			load.name, r.Sent/peak, decisions/peak, r.Verdicts/peak, r.Verdicts/cores/(peak/peakCores), r.Refused/peak, 100*share,
			h.took[len(h.took)/2].Round(time.Millisecond), h.failed, len(h.took))
		if h.wrong+h.degraded > 0 {
			t.Errorf("the other domain got %d wrong verdicts, %d of them for strict keys, and %d more that were degraded",
				h.wrong, h.strict, h.degraded)
		}
		for what, count := range disturbances(nodes) {
			if count != before[what] {
				t.Errorf("%q rose by %v", what, count-before[what])
			}
		}
	}
}

// decided returns how many checks of floods the nodes have decided, whether or not their callers still waited.
func decided(nodes []*node) (checks float64) {
	for _, n := range nodes {
		checks += n.metric(`weir_checks_total{domain="flood",outcome="allowed",policy="wide"}`)
	}
	return checks
}

// coresOf returns how many cores the nodes use while do runs.
func coresOf(nodes []*node, do func()) float64 {
	used := func() (seconds float64) {
		for _, n := range nodes {
			seconds += n.metric("process_cpu_seconds_total")
		}
		return seconds
	}
	before, began := used(), time.Now()
	do()
	took := time.Since(began)
	return (used() - before) / took.Seconds()
}

// disturbances counts degraded verdicts, changes of the table, and the log lines of lost leases and silent nodes.
func disturbances(nodes []*node) map[string]float64 {
	all := map[string]float64{}
	for _, n := range nodes {
		for _, reason := range []string{"unleased", "replica", "own_right", "closed"} {
			all[reason] += n.metric(`weir_degraded_total{reason="` + reason + `"}`)
		}
		all["epochs"] += n.metric("weir_table_epoch")
		for _, words := range []string{"node does not respond", " lease"} {
			all[words] += float64(strings.Count(n.Logged(), words))
		}
	}
	return all
}

// TestHotKey floods one key that is over its limit, and compares three nodes with one.
func TestHotKey(t *testing.T) {
	_, one := floodable(t, 1)
	nodes, three := floodable(t, 3)
	forwarded := func() (sum float64) {
		for _, n := range nodes {
			sum += n.metric("weir_peer_batch_items_sum")
		}
		return sum
	}
	for checks, callers := range map[int]int{1: 64, 1000: 12} {
		rate := func(addrs []string) float64 {
			f, err := flood.New(flood.Config{Addrs: addrs, Checks: checks, HotKey: true})
			must(t, err)
			defer f.Close()
			return f.Callers(endingIn(t, *floodTime), callers).Verdicts
		}
		before, alone, together := forwarded(), rate(one[flood.GRPC]), rate(three[flood.GRPC])
		share := (forwarded() - before) / (together * floodTime.Seconds())
		t.Logf("calls of %d: three nodes deny at %.2f of one node's %.0f a second, and forward %.2f %%", checks, together/alone, alone, 100*share)
		if share > 0.02 {
			t.Error("want at most 2 % forwarded to the owner")
		}
	}
}
