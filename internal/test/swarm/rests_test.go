//go:build slow

package swarm

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/virtual"
)

// restsReset is how long a node must work for its next rest to be the shortest again.
const restsReset = 10*time.Minute + time.Second

// lastDrain is how long after the end of a fault the leader may still drain a node for it. Delayed packets cost checks for
// about 2 s more, peers report the node for 6 s after that, and a report counts for 4 s. Until then, a cluster that looks
// settled may begin a rest.
const lastDrain = 12 * time.Second

// awaitRestsReset waits until no node's next rest is longer for an earlier event. Events are a day apart by the calendar,
// but the leader times rests by the monotonic clock, which skips no days.
func (s *swarm) awaitRestsReset() {
	s.gate.close()
	defer s.gate.open()
	time.Sleep(time.Until(s.lastNetworkFault.Add(restsReset)))
}

// TestSwarmRests holds the rests of a node that is cut off again and again to their promised lengths.
func TestSwarmRests(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := stoppedSwarm(t, 1)
		s.start(usualNodes...)
		s.settle()
		faulty, healthy := s.chooseFaulty(false)
		leader := healthy[len(healthy)-1]
		cutOff := func() {
			mend := s.isolate(faulty)
			time.Sleep(8 * time.Second)
			mend()
		}
		requireRest := func(want time.Duration) {
			t.Helper()
			const reconnect = 5 * time.Second
			time.Sleep(want - time.Second)
			before := s.owned(leader, faulty)
			time.Sleep(time.Second + reconnect)
			if after := s.owned(leader, faulty); before != 0 || after == 0 {
				t.Errorf("around the end of a rest of %v, the node owns %d and then %d partitions; want none and then some", want, before, after)
			}
			s.settle()
		}
		for _, rest := range []time.Duration{10 * time.Second, 40 * time.Second, 160 * time.Second} {
			cutOff()
			requireRest(rest)
		}

		time.Sleep(restsReset)
		cutOff()
		time.Sleep(4 * time.Second)
		// The node misses the leader's pings during its rest, but too briefly to lose its lease again.
		noPings := partialFault{accepted: &memnet.Fault{Drop: true, Port: virtual.PeerPort}}
		mend := noPings.begin(s, faulty, []netip.Addr{virtual.HostOf(leader)})
		time.Sleep(3 * time.Second)
		mend()
		requireRest(10 * time.Second)
	})
}

// TestSwarmDrainsNobodyAfterASplit cuts all links for a while. The checks that fail meanwhile must not make a node count as slow.
func TestSwarmDrainsNobodyAfterASplit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := stoppedSwarm(t, 1)
		s.start(usualNodes...)
		s.settle()
		s.applyProbeLimit(probeLimit)
		for _, place := range usualNodes {
			defer s.Repeat(func(ctx context.Context) {
				_, _ = s.probe(place, unusedKey(), 1) // it is only load
				_ = await.Sleep(ctx, probePause)
			})()
		}
		mendFirst, mendSecond := s.isolate(0), s.isolate(1)
		time.Sleep(8 * time.Second)
		mendFirst()
		mendSecond()
		time.Sleep(lastDrain)
		for _, place := range usualNodes {
			if s.owned(0, place) == 0 {
				t.Errorf("%s was drained", s.machines[place].NodeID)
			}
		}
	})
}
