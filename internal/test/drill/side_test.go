//go:build slow

package drill

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const sideDocument = `domain: side
policies:
  - {name: balanced, match: {mode: balanced}, key: [client], limits: [{algorithm: fixed_window, rate: 20/366d}]}
  - {name: open, match: {mode: open}, key: [client], partition_mode: open, limits: [{algorithm: fixed_window, rate: 20/366d}]}
`

// sideKeys returns a check of each of 200 keys. Some of them have both owner and replica on any three of five nodes.
func sideKeys(mode, name string, peek bool) *weirv1.CheckBatchRequest {
	batch := &weirv1.CheckBatchRequest{}
	for k := range 200 {
		batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "side", Peek: peek, Attributes: []*weirv1.Attribute{
			{Key: "mode", Value: mode}, {Key: "client", Value: fmt.Sprint(name, k)},
		}})
	}
	return batch
}

// wantAdmitted asks nodes in turns for three times the limit of new keys, and wants each key to get so many hits.
func wantAdmitted(t *testing.T, mode string, want int, nodes ...*node) {
	t.Helper()
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	batch := sideKeys(mode, strings.Join(ids, "+"), false)
	admitted := make([]int, len(batch.Requests))
	for turn := range 60 {
		r, err := nodes[turn%len(nodes)].CheckBatch(t.Context(), batch)
		must(t, err)
		for k, verdict := range r.GetResponses() {
			if verdict.GetAllowed() {
				admitted[k]++
			}
		}
	}
	keys := map[int]int{} // by what they got
	for _, got := range admitted {
		keys[got]++
	}
	if keys[want] != len(admitted) {
		t.Errorf("%s at %v: keys by their admitted hits are %v, want %d for all", mode, ids, keys, want)
	}
}

// awaitSide waits until the nodes have no leases, and owners and replicas hold the shares of two of five.
func awaitSide(nodes ...*node) {
	for _, n := range nodes {
		poll.Eventually(n.t, n.ID+" to decide on the shares of its side", func() error {
			r, err := n.CheckBatch(n.t.Context(), sideKeys("balanced", "peek", true))
			for _, v := range r.GetResponses() {
				if !v.GetDegraded() || v.GetRemaining() != 8 && v.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_OWN_RIGHT {
					return fmt.Errorf("%v", v)
				}
			}
			return err
		})
	}
}

// Three of five nodes freeze. The others admit two fifths of a limit, or an open one once, whichever of them is asked.
func TestSideActsAsOne(t *testing.T) {
	nodes := newCluster(t, 5, "--bootstrap-expect", "5")
	start(nodes...)
	nodes[0].applied(sideDocument)
	sharing(nodes...)
	for _, n := range nodes {
		poll.Eventually(t, n.ID+" to have the policies", func() error {
			r, err := n.CheckBatch(t.Context(), sideKeys("open", "peek", true))
			if err == nil && r.GetResponses()[0].GetPolicy() == "" {
				return fmt.Errorf("%v", r.GetResponses()[0])
			}
			return err
		})
	}
	side := nodes[3:]
	for _, n := range nodes[:3] {
		must(t, n.Signal(syscall.SIGSTOP))
	}
	awaitSide(side...)
	for _, asked := range [][]*node{side[:1], side[1:], side} {
		wantAdmitted(t, "balanced", 8, asked...)
		wantAdmitted(t, "open", 20, asked...)
	}
}
