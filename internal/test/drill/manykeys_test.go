//go:build slow

package drill

import (
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var manyKeys = flag.Int("keys", 0, "how many keys TestManyKeys restarts and moves")

// askKeys takes a hit of a thousand keys, which lie step apart, or looks at them. It returns how many verdicts are
// degraded, and an error if one says cold or an owner does not count exactly one hit.
func (n *node) askKeys(first, step int, peek bool) (degraded int, err error) {
	batch := &weirv1.CheckBatchRequest{}
	for i := range 1000 {
		batch.Requests = append(batch.Requests, &weirv1.CheckRequest{
			Domain: "shop", Peek: peek, Attributes: []*weirv1.Attribute{{Key: "user", Value: strconv.Itoa(first + i*step)}},
		})
	}
	answers, err := n.CheckBatch(n.t.Context(), batch)
	for _, r := range answers.GetResponses() {
		switch {
		case r.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD, !r.GetDegraded() && r.GetRemaining() != 999:
			return 0, fmt.Errorf("%s answers %v", n.ID, r)
		case r.GetDegraded():
			degraded++
		}
	}
	return degraded, err
}

// noneSilent returns an error if a node's table has a process as silent that is not among the ended ones. It adds
// all processes of that table to seen.
func (n *node) noneSilent(ended, seen map[string]uint64) error {
	table, _ := n.GetTable(n.t.Context(), &weirv1.GetTableRequest{}) // it may not listen yet
	for _, m := range table.GetMembers() {
		seen[m.GetNodeId()] = m.GetBoot()
		if m.GetState() == weirv1.Member_STATE_SILENT && m.GetBoot() != ended[m.GetNodeId()] {
			return fmt.Errorf("%s is declared silent at epoch %d", m.GetNodeId(), table.GetEpoch())
		}
	}
	return nil
}

// Three nodes with millions of keys restart together, and then one is drained and gets its partitions back. No live
// node is declared silent, and no ready node answers cold.
func TestManyKeys(t *testing.T) {
	if *manyKeys < 1000 {
		t.Skip("run `make bench NAME=keys`")
	}
	var nodes []*node
	for _, n := range process.Cluster(t, t.TempDir(), 3, "--bootstrap-expect", "3", "--bucket-memory", "2GiB", "--forward-timeout", "2s", "--check-timeout", "10s") {
		nodes = append(nodes, &node{Node: n, t: t})
	}
	start(nodes...)
	nodes[0].applied(monthly)
	nodes[0].settles(3)
	batches := *manyKeys / 1000
	for i := range batches {
		_, err := nodes[i%3].askKeys(i*1000, 1, false)
		must(t, err)
	}
	var ended map[string]uint64
	seen := map[string]uint64{}
	watch := func(phase, command string) {
		began, degraded, asked := time.Now(), 0, 0
		p := process.Launch(t, exec.Command(*binary, append(strings.Fields(command), "--addr", nodes[0].GRPC, "--timeout", "10m")...))
		for ready := 0; !p.Ended() || ready < len(nodes); time.Sleep(200 * time.Millisecond) {
			ready = 0
			for _, n := range nodes {
				must(t, n.noneSilent(ended, seen))
				if n.ready() != nil {
					continue
				}
				if asked == 0 && phase == "restart" {
					t.Logf("%s: the first node is ready after %v", phase, time.Since(began).Round(time.Second))
				}
				more, err := n.askKeys(asked%batches, batches, true)
				must(t, err)
				ready, asked, degraded = ready+1, asked+1, degraded+more
			}
		}
		must(t, p.Wait())
		t.Logf("%s: done after %v; %d of %d verdicts were degraded", phase, time.Since(began).Round(time.Second), degraded, asked*1000)
	}
	const settle = "cluster wait --members 3"
	watch("filled", settle)
	process.Stop(syscall.SIGTERM, nodes...)
	ended = maps.Clone(seen)
	launch(nodes...)
	for _, n := range nodes {
		n.AwaitListener(t, n.GRPC)
		n.connect()
	}
	watch("restart", settle)
	watch("drain", "cluster drain n3 --max-wait 10m")
	watch("undo", "cluster drain n3 --undo")
	watch("move back", settle)
}
