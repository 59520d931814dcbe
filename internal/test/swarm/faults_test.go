//go:build slow

package swarm

import (
	"net/netip"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/virtual"
)

// A partialFault makes some connections of one node fail, while the node runs on.
type partialFault struct {
	name   string
	damage damage
	// accepted is the fault of what other hosts open or send to the node, and dialled is the fault of what the node opens or
	// sends to them. Either may be nil. Their hosts are filled in.
	accepted, dialled *memnet.Fault
	// onePeer limits the fault to the links with one follower.
	onePeer bool
	// If on is set, the fault comes and goes. It is then in force for on, and absent for off.
	on, off time.Duration
}

// What a partialFault can do to a connection.
var (
	dropAll       = &memnet.Fault{Drop: true}
	dropTCP       = &memnet.Fault{Drop: true, Network: memnet.TCP}
	dropOpen      = &memnet.Fault{Drop: true, OpenOnly: true}
	dropRequests  = &memnet.Fault{Drop: true, Direction: memnet.Requests}
	dropResponses = &memnet.Fault{Drop: true, Direction: memnet.Responses}
	stallLarge    = &memnet.Fault{StallAbove: 1400}
	lateResponses = &memnet.Fault{Delay: 400 * time.Millisecond, Direction: memnet.Responses, Network: memnet.TCP}
	someLoss      = &memnet.Fault{Loss: 0.1}
	heavyLoss     = &memnet.Fault{Loss: 0.3}
	// jitter keeps a round trip below the 200 ms beyond which nothing is promised.
	jitter = &memnet.Fault{Delay: 10 * time.Millisecond, Jitter: 60 * time.Millisecond}
)

// peerFaults lie between a node and the other members. Each is an event with "-at-leader", and one with "-at-follower".
var peerFaults = []partialFault{
	{name: "inbound-lost", damage: lossy, accepted: dropRequests, dialled: dropResponses},
	{name: "outbound-lost", damage: lossy, accepted: dropResponses, dialled: dropRequests},
	{name: "cannot-dial", damage: lossy, dialled: dropTCP},
	{name: "peer-port", damage: lossy, accepted: &memnet.Fault{Drop: true, Port: virtual.PeerPort}},
	{name: "gossip-port", damage: unsteady, accepted: &memnet.Fault{Drop: true, Port: virtual.GossipPort}},
	{name: "one-link", damage: lossy, accepted: dropAll, dialled: dropAll, onePeer: true},
	{name: "flapping", damage: lossy, accepted: dropAll, dialled: dropAll, on: 6 * time.Second, off: 6 * time.Second},
	{name: "jitter", damage: unsteady, accepted: jitter, dialled: jitter},
	{
		name: "short-stalls", damage: lossy, accepted: dropTCP, dialled: dropTCP,
		on: 400 * time.Millisecond, off: 600 * time.Millisecond,
	},
	{name: "dead-connections", damage: lossy, accepted: dropOpen, dialled: dropOpen},
	{name: "large-writes", damage: lossy, accepted: stallLarge, dialled: stallLarge},
	{name: "late-responses", damage: lossy, accepted: lateResponses},
	{name: "some-loss", damage: lossy, accepted: someLoss, dialled: someLoss},
	{name: "heavy-loss", damage: lossy, accepted: heavyLoss, dialled: heavyLoss},
}

// callerFaults lie between the callers and a node, which is the leader in half of the cases.
var callerFaults = []partialFault{
	{name: "caller-requests-lost", damage: calm, accepted: dropRequests},
	{name: "caller-responses-lost", damage: calm, accepted: dropResponses},
	{name: "caller-jitter", damage: calm, accepted: jitter},
	{name: "caller-stalls", damage: calm, accepted: dropTCP, on: 3 * time.Second, off: time.Second},
	{name: "caller-large-writes", damage: calm, accepted: stallLarge},
	{name: "caller-late-responses", damage: calm, accepted: lateResponses},
}

// adaptTime is how long a fault between members may last before the healthy ones must work normally.
const adaptTime = time.Minute

// followTime returns how long followers may take to apply a change. TCP needs seconds over a link that loses packets.
func (f partialFault) followTime() time.Duration {
	if f.accepted != nil && f.accepted.Loss > 0 {
		return 10 * time.Second
	}
	return time.Second
}

func partialFaultEvents() (events []event) {
	for _, f := range peerFaults {
		events = append(events,
			event{f.name + "-at-leader", f.damage, nil, func(s *swarm) { s.failPeers(f, true) }},
			event{f.name + "-at-follower", f.damage, nil, func(s *swarm) { s.failPeers(f, false) }})
	}
	for _, f := range callerFaults {
		events = append(events, event{f.name, f.damage, nil, func(s *swarm) { s.failCallers(f) }})
	}
	return events
}

// failPeers plays a fault between one node and the other members. A third of these events have five members.
func (s *swarm) failPeers(f partialFault, atLeader bool) {
	s.slowTraffic.Store(true)
	defer s.slowTraffic.Store(false)
	var spares []int
	if s.random.IntN(3) == 0 {
		spares = spareNodes
		s.empty(spares...)
		s.start(spares...)
		s.settle()
	}
	faulty, healthy := s.chooseFaulty(atLeader)
	peers := hostsOf(healthy)
	if f.onePeer {
		peers = peers[:1]
	}
	s.evaluateFault(healthy, adaptTime, f.followTime(), func() func() { return f.begin(s, faulty, peers) })
	for _, place := range spares {
		s.stop(0, place)
	}
}

// failCallers plays a fault between one node and its callers. The other members need no time to adapt to that.
func (s *swarm) failCallers(f partialFault) {
	s.slowTraffic.Store(true)
	defer s.slowTraffic.Store(false)
	faulty, healthy := s.chooseFaulty(s.random.IntN(2) == 0)
	s.evaluateFault(healthy, 0, f.followTime(), func() func() { return f.begin(s, faulty, []netip.Addr{memnet.Loopback}) })
}

// chooseFaulty returns the leader or a random follower, and the other members. A follower is the first of those.
func (s *swarm) chooseFaulty(atLeader bool) (faulty int, healthy []int) {
	members, leader := s.members(), s.leader()
	followers := slices.DeleteFunc(slices.Clone(members), func(place int) bool { return place == leader })
	s.random.Shuffle(len(followers), func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
	faulty, healthy = leader, followers
	if !atLeader {
		faulty, healthy = followers[0], append(followers[1:], leader)
	}
	s.t.Logf("%s of %d members is faulty, and %s leads", s.machines[faulty].NodeID, len(members), s.machines[leader].NodeID)
	return faulty, healthy
}

// leader returns the place of the leader.
func (s *swarm) leader() (place int) {
	poll.Eventually(s.t, "a leader", poll.True(func() bool {
		list, err := s.anyNode().Node.Members(s.t.Context())
		place = slices.IndexFunc(s.machines, func(m *virtual.Machine) bool { return m.NodeID == list.GetLeader() })
		return err == nil && place >= 0
	}))
	return place
}

// begin puts the fault between a node and some other hosts in force until end is called.
func (f partialFault) begin(s *swarm, faulty int, others []netip.Addr) (end func()) {
	var faults []memnet.Fault
	add := func(pattern *memnet.Fault, from, to netip.Addr) {
		if pattern != nil {
			fault := *pattern
			fault.From, fault.To = from, to
			faults = append(faults, fault)
		}
	}
	host := virtual.HostOf(faulty)
	for _, other := range others {
		add(f.accepted, other, host)
		add(f.dialled, host, other)
	}
	begin := func() func() { return bubble.Network().Add(faults...) }
	if f.on == 0 {
		return begin()
	}
	return s.Flap(f.on, f.off, begin)
}

func hostsOf(places []int) (hosts []netip.Addr) {
	for _, place := range places {
		hosts = append(hosts, virtual.HostOf(place))
	}
	return hosts
}
