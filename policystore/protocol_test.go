package policystore

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

const oldProtocol, newProtocol = format.OldestProtocol, format.NewestProtocol

// responding has the protocols of the nodes that respond.
type responding struct {
	mu     sync.Mutex
	spoken map[string]uint32
}

func (r *responding) get() map[string]uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.spoken)
}

// set makes a node respond with a protocol, or with 0 not at all.
func (r *responding) set(id string, protocol uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.spoken[id] = protocol; protocol == 0 {
		delete(r.spoken, id)
	}
}

// mixedVoters starts three voters, the leader first. The node joining runs the previous release.
func mixedVoters(t *testing.T) (*testCluster, []*testNode, *responding) {
	c := newTestCluster(t)
	r := &responding{spoken: map[string]uint32{"n1": newProtocol, "n2": newProtocol, "n3": newProtocol, "joining": oldProtocol}}
	c.protocols = r.get
	return c, c.voters(3), r
}

// wantProtocol lets time pass, and checks the protocol of some nodes and the format of their directories.
func wantProtocol(t *testing.T, when string, want uint32, nodes ...*testNode) {
	t.Helper()
	time.Sleep(10 * time.Second)
	wantFormat := fmt.Sprintf(`"format": %d,`, map[uint32]int{oldProtocol: format.PreviousDataDir, newProtocol: format.DataDir}[want])
	for _, n := range nodes {
		meta, err := os.ReadFile(filepath.Join(n.path, "node.json"))
		if got := n.Protocol(); got != want || !strings.Contains(string(meta), wantFormat) {
			t.Errorf("%s: %s has protocol %d and %s, %v; want %d and %s", when, n.id, got, meta, err, want, wantFormat)
		}
	}
}

func TestUpgradeEndsWhenAllNodesSpeakTheProtocol(t *testing.T) {
	// Each case begins to hold the upgrade back, and returns what ends that.
	for name, holdBack := range map[string]func(*testing.T, *testNode, *testNode, *responding) (release func()){
		"a voter runs the previous release": func(_ *testing.T, _, voter *testNode, r *responding) func() {
			r.set(voter.id, oldProtocol)
			return func() { r.set(voter.id, newProtocol) }
		},
		"a stopped voter returns": func(_ *testing.T, _, voter *testNode, r *responding) func() {
			r.set(voter.id, 0)
			return func() { r.set(voter.id, newProtocol) }
		},
		"a stopped voter is removed": func(t *testing.T, leader, voter *testNode, r *responding) func() {
			r.set(voter.id, 0)
			return func() {
				if err := leader.RemoveServer(within(t, long), voter.id); err != nil {
					t.Fatal(err)
				}
			}
		},
		"a stopped node has passed its vote on": func(t *testing.T, leader, _ *testNode, r *responding) func() {
			if err := leader.AddServer(within(t, long), ring.Server{ID: "n4", Addr: "127.0.0.1:1"}); err != nil {
				t.Fatal(err)
			}
			return func() { r.set("n4", newProtocol) }
		},
		"a member of the table is silent": func(_ *testing.T, leader, _ *testNode, r *responding) func() {
			leader.mustList("n1", "n2", "n3", "n4")
			return func() { r.set("n4", newProtocol) }
		},
		"a node of the previous release is joining": func(_ *testing.T, _, _ *testNode, r *responding) func() {
			r.set("n4", oldProtocol)
			return func() { r.set("n4", 0) }
		},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			_, nodes, r := mixedVoters(t)
			release := holdBack(t, nodes[0], nodes[2], r)
			r.set("joining", 0)
			nodes[0].mustApply(change(documentOf("shop", "a")))
			wantProtocol(t, "before", oldProtocol, nodes...)
			release()
			wantProtocol(t, "afterwards", newProtocol, nodes[:2]...)
		})
	}
}

func TestUpgradeStaysRecorded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, nodes, r := mixedVoters(t)
		r.set("joining", 0)
		wantProtocol(t, "after the upgrade", newProtocol, nodes...)
		r.set(nodes[2].id, oldProtocol)
		wantProtocol(t, "beside an old node", newProtocol, nodes...)

		encoded, err := nodes[0].applied.Load().Encode()
		if err != nil {
			t.Fatal(err)
		}
		if st, err := state.Decode(encoded); err != nil || st.Protocol != newProtocol {
			t.Errorf("a snapshot has %+v, %v; want protocol %d", st, err, newProtocol)
		}
		for _, n := range nodes {
			n.stop()
		}
		if got := c.start(nodes[1].id, nodes[1].path).Protocol(); got != newProtocol {
			t.Errorf("a node that starts without a quorum has protocol %d, want %d", got, newProtocol)
		}
	})
}

func TestNewKindsOfChangesWaitForTheUpgrade(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, nodes, r := mixedVoters(t)
		const later = state.Kinds(1 << 60)
		if err := nodes[0].checkKind(later, "later").Err(); !errors.Is(err, ErrUnknown) || !strings.HasSuffix(err.Error(), "remove joining") {
			t.Errorf("got %v, want a refusal that names the old node", err)
		}
		r.set("joining", 0)
		nodes[0].mustApply(change(documentOf("shop", "a"))) // a change does not wait for the leader's next look
		if err := nodes[0].checkKind(later, "later").Err(); err != nil {
			t.Errorf("after the upgrade: %v", err)
		}
	})
}

func TestALimitKeepsItsBucketsOnlyOnceAllNodesAreUpgraded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, nodes, r := mixedVoters(t)
		withLimits := func(limits string) Change {
			return change(Document{Domain: "shop", Text: "{domain: shop, policies: [{name: a, key: [user], limits: [" + limits + "]}]}"})
		}
		nodes[0].mustApply(withLimits("{rate: 9/day}"))
		daily := nodes[0].Policies().Policies[0].Limits[0].Rule.Hash
		edit := withLimits("{rate: 5/s}, {rate: 9/day}")
		if _, err := nodes[0].Apply(within(t, long), edit); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "put the new limit last") {
			t.Errorf("beside the previous release: %v, want a refusal", err)
		}
		r.set("joining", 0)
		nodes[0].mustApply(edit)
		time.Sleep(time.Second)
		for _, n := range nodes {
			if limits := n.Policies().Policies[0].Limits; limits[1].Rule.Hash != daily || limits[0].Rule.Hash == daily {
				t.Errorf("%s: the daily limit does not have its buckets to itself", n.id)
			}
		}
	})
}

func TestExemptionsMayTieOnceAllNodesAreUpgraded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, nodes, r := mixedVoters(t)
		tied := change(Document{Domain: "shop", Text: `
domain: shop
policies:
  - {name: all, key: [client_ip], limits: [{rate: 9/s}]}
  - {name: health, group: all, priority: 1, match: {kind: health}, key: [], limits: unlimited}
  - {name: preflight, group: all, priority: 1, match: {method: OPTIONS}, key: [], limits: unlimited}
`})
		if _, err := nodes[0].Apply(within(t, long), tied); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "first upgrade all nodes") {
			t.Errorf("beside the previous release: %v, want a refusal", err)
		}
		r.set("joining", 0)
		nodes[0].mustApply(tied)
	})
}
