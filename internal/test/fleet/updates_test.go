//go:build slow

package fleet

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/virtual"
)

// probePeriod is the period of the chart's readiness probe.
const probePeriod = 2 * time.Second

// probe returns nil if the chart's readiness probe puts a machine into service.
func (f *fleet) probe(m *machine) error {
	_, err := f.Get(m, "/readyz?settled")
	return err
}

// awaitService probes some machines until all of them are in service.
func (f *fleet) awaitService(limit time.Duration, machines ...*machine) {
	f.t.Helper()
	f.Within(limit, "the readiness probes", func() (last error) {
		for _, m := range machines {
			if err := f.probe(m); err != nil {
				last = err
			}
		}
		return last
	})
}

// wantOutOfService probes some machines for a while, and fails if one goes into service.
func (f *fleet) wantOutOfService(lasts time.Duration, machines ...*machine) {
	f.t.Helper()
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(probePeriod) {
		for _, m := range machines {
			if f.probe(m) == nil {
				f.t.Fatalf("%s is in service after %v; Ready returns %v", m.NodeID, time.Since(began), m.Node.Ready())
			}
		}
	}
}

// gossipKeys returns a file with a key that consists of one letter.
func (c *cloud) gossipKeys(letter string) string {
	return c.File(base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))))
}

// newPods starts machines with gossip keys, and waits until all are in service and the counted keys have a hit.
func (c *cloud) newPods(size int) *fleet {
	keys := c.gossipKeys("a")
	f := c.newFleet(strings.Repeat("-", size), func(m *machine) { m.GossipKeys = keys })
	f.awaitService(time.Minute, f.running...)
	f.charge(f.running[0])
	time.Sleep(5 * time.Second) // so no member counts as new
	return f
}

func TestFleetStopsABadUpdate(t *testing.T) {
	mistakes := map[string]func(f *fleet, bad *machine, good []*machine){
		"other gossip keys":      func(f *fleet, bad *machine, _ []*machine) { bad.GossipKeys = f.gossipKeys("b") },
		"an unreachable address": func(f *fleet, bad *machine, _ []*machine) { bad.Advertise = virtual.HostOf(f.newPlace()).String() },
		"a blocked peer port": func(_ *fleet, bad *machine, good []*machine) { // only gossip works, as with another CA
			drop, side := memnet.Fault{Drop: true, Port: virtual.PeerPort}, []*machine{bad}
			bubble.Network().Add(slices.Concat(virtual.Links(drop, good, side), virtual.Links(drop, side, good))...)
		},
	}
	sizes := []struct{ bad, of int }{{1, 3}, {2, 3}, {2, 5}}
	if testing.Short() {
		sizes = sizes[:2]
	}
	for name, mistake := range mistakes {
		for _, pods := range sizes {
			bubble.Subtest(t, fmt.Sprintf("%s at %d of %d pods", name, pods.bad, pods.of), func(t *testing.T) {
				f := newCloud(t, 1).newPods(pods.of)
				bad, keys := f.machines()[pods.of-pods.bad:], f.running[0].GossipKeys
				for _, m := range slices.Backward(bad) {
					f.stop(m)
				}
				good := f.machines()
				for _, m := range bad {
					f.Move(m, f.newPlace())
					mistake(f, m, good)
					f.start(m)
				}
				f.wantOutOfService(time.Minute, bad...)
				f.awaitService(time.Second, good...)
				f.charge(good[0])

				for _, m := range bad { // the rollback
					f.stop(m)
					m.GossipKeys, m.Advertise = keys, ""
					f.startElsewhere(m)
				}
				f.awaitService(time.Minute, bad...)
				f.verify()
			})
		}
	}
}

// The node that has stopped last is the only voter, and it stays away.
func TestFleetServesWithoutItsLastNode(t *testing.T) {
	for name, order := range map[string][]int{"first, second": {0, 1}, "second, first": {1, 0}} {
		for _, pause := range []time.Duration{0, 30 * time.Second} {
			bubble.Subtest(t, fmt.Sprintf("%s, %v apart", name, pause), func(t *testing.T) {
				f := newCloud(t, 1).newPods(3)
				all := f.stopEach(f.machines())
				f.startElsewhere(all[order[0]])
				f.wantOutOfService(pause, f.running...) // alone, it cannot tell this from a bad update
				f.startElsewhere(all[order[1]])
				f.awaitService(20*time.Second, f.running...)
				for _, m := range f.running {
					f.charge(m)
				}
				f.startElsewhere(all[2])
				f.awaitService(time.Minute, f.running...)
				f.verify()
			})
		}
	}
}

func TestFleetStatelessServesWithoutItsLastNode(t *testing.T) {
	inStatelessFleet(t, 3, func(f *statelessFleet) {
		all := f.machines()
		f.awaitService(time.Minute, all...)
		for _, m := range all {
			f.remove(m)
		}
		f.grow(2)
		f.awaitService(20*time.Second, f.running...)
		f.converge(10 * time.Second)
	})
}
