//go:build slow

package swarm

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/virtual"
	"github.com/weir-io/weir/internal/test/volume"
)

// A swarm is a cluster in this process whose clock skips from day to day, with its clients and their books. Places 0 to 2
// are the usual members, places 3 and 4 join at times, and place 5 is the node of another region.
type swarm struct {
	*virtual.Cluster
	t      *testing.T
	random *rand.Rand // only events use it
	shift  atomic.Int64
	// machines has one machine for each place.
	machines []*virtual.Machine
	// releases has the usual members that run the binary of the last release.
	releases [3]*process.Process
	failover *client.Client
	// snapshot is where the cluster keeps its cold copy.
	snapshot string
	plan     plan
	// subscribed is set once domain plans exists. credit is what each of its wallets was granted.
	subscribed    atomic.Bool
	subscriptions [subscribers]subscription
	credit        [wallets]int
	// turnsGivenBack counts the booked turns that were not used.
	turnsGivenBack atomic.Int64
	// bills has the closed periods that were exported, by their accounts and the oldest first.
	bills map[string][]billRow
	// lastNetworkFault is when the cluster had last recovered from a fault of the network between members.
	lastNetworkFault time.Time
	// slowTraffic is set during events that last for minutes, to save processor time.
	slowTraffic atomic.Bool
	gate        gate
	books
}

const regionNode = 5

var (
	usualNodes = []int{0, 1, 2}
	spareNodes = []int{3, 4}
)

func (s *swarm) Now() int64 { return time.Now().UnixNano() + s.shift.Load() }

// newSwarm starts the cluster and its traffic at noon, so that a month ends within the days of its events.
// For an upgrade, it starts with the last release's binary instead, and at the machine's time.
func newSwarm(t *testing.T, seed uint64, names []string) *swarm {
	s := stoppedSwarm(t, seed)
	now := time.Now().UTC()
	upgrades := names[0] == releaseEvent && now.Hour() > 0 && now.Hour() < 23 // clear of midnight
	if !upgrades {
		s.shift.Store(int64(time.Until(time.Date(now.Year(), now.Month()-1, -s.random.IntN(len(names)), 12, 0, 0, 0, time.UTC))))
	}
	if upgrades && *swarmRelease != "" {
		for _, i := range usualNodes {
			s.startRelease(i)
		}
	} else {
		s.start(usualNodes...)
	}
	s.settle()
	s.apply()
	s.run("policy", "apply", "--yes", s.File(otherDomain))
	s.tighten()
	s.startTraffic(seed)
	return s
}

// stoppedSwarm returns a swarm whose nodes are configured, and not started.
func stoppedSwarm(t *testing.T, seed uint64) *swarm {
	s := &swarm{
		Cluster: virtual.New(t, seed), t: t, random: rand.New(rand.NewPCG(seed, 1)), books: newBooks(),
		bills: map[string][]billRow{}, gate: make(gate, workers),
		snapshot: "file:" + volume.InMemory(t), plan: plan{name: "quota", unit: "tokens", limit: 10_000_000},
	}
	s.Retry = true
	s.Interval = time.Second // the checks of the invariants take much processor time
	s.configure()
	return s
}

func (s *swarm) configure() {
	receiver := bubble.NewServer(&s.books)
	s.t.Cleanup(receiver.Close)
	receivers := s.File("receivers: [{type: webhook, secret: a-secret-of-enough-bytes-for-it, url: '" + receiver.URL + "'}]")
	var seeds []string
	for i := range regionNode + 1 {
		m := s.NewMachine(fmt.Sprint("n", i+1), i)
		m.RegionAddr, m.Clock, m.BucketMemory = s.Address(i, virtual.RegionPort), s, 8<<20
		s.Connect(m)
		s.machines, seeds = append(s.machines, m), append(seeds, m.GossipAddr)
	}
	for _, m := range s.machines[:regionNode] {
		m.Join, m.Notify, m.BootstrapExpect = seeds[:len(usualNodes)], receivers, len(usualNodes)
	}
}

// at returns the machines of some places.
func (s *swarm) at(places ...int) (machines []*virtual.Machine) {
	for _, i := range places {
		machines = append(machines, s.machines[i])
	}
	return machines
}

func (s *swarm) start(places ...int) {
	s.Start(s.at(places...)...)
	for _, m := range s.at(places...) {
		poll.Eventually(s.t, m.NodeID+" to be ready", m.Node.Ready)
	}
}

// startRelease starts a usual member with the binary of the last release.
func (s *swarm) startRelease(place int) {
	c := s.machines[place]
	s.releases[place] = process.Launch(s.t, exec.Command(*swarmRelease, "serve", "--node-id", c.NodeID, "--data-dir", c.DataDir,
		"--grpc-addr", c.GRPCAddr, "--http-addr", c.HTTPAddr, "--peer-addr", c.PeerAddr, "--gossip-addr", c.GossipAddr,
		"--region-addr", c.RegionAddr, "--join", strings.Join(c.Join, ","), "--notify", c.Notify, "--bootstrap-expect", fmt.Sprint(c.BootstrapExpect),
		"--bucket-memory", fmt.Sprint(c.BucketMemory>>20, "MiB"),
		"--forward-timeout", c.ForwardTimeout.String(), "--check-timeout", c.CheckTimeout.String()))
}

func (s *swarm) stopRelease(place int) {
	s.Must(s.releases[place].Signal(syscall.SIGTERM))
	s.Must(s.releases[place].Wait())
	s.releases[place] = nil
}

// runs reports whether a place has a node of either release.
func (s *swarm) runs(place int) bool {
	return s.machines[place].Node != nil || place < len(s.releases) && s.releases[place] != nil
}

// stop stops nodes in order, each some time after the one before, and waits for all.
func (s *swarm) stop(apart time.Duration, places ...int) { s.Stop(apart, s.at(places...)...) }

func (s *swarm) kill(places ...int) {
	s.Kill(s.at(places...)...)
	s.extendFault()
}

// empty gives stopped nodes new data directories.
func (s *swarm) empty(places ...int) {
	for _, i := range places {
		s.machines[i].DataDir = volume.InMemory(s.t)
	}
}

// isolate cuts a usual member off from the others until mend is called.
func (s *swarm) isolate(place int) (mend func()) { return s.Cut(s.at(place), s.at(usualNodes...)) }

// shuffled returns the usual members in random order.
func (s *swarm) shuffled() []int { return s.random.Perm(len(usualNodes)) }

// members returns the places of the members that run, without the node of the other region.
func (s *swarm) members() (places []int) {
	for place := range regionNode {
		if s.runs(place) {
			places = append(places, place)
		}
	}
	return places
}

// anyNode returns a member that runs.
func (s *swarm) anyNode() *virtual.Machine { return s.machines[s.members()[0]] }

// run runs a command against a member, again if it fails: there may be no leader for a moment.
func (s *swarm) run(args ...string) string { return s.Run(s.anyNode(), args...) }

// offline runs a command that asks no node.
func (s *swarm) offline(args ...string) {
	s.t.Helper()
	_, _, err := s.Command(args...)
	s.Must(err)
}

// settle waits until the members that run have all partitions in place.
func (s *swarm) settle() {
	s.t.Helper()
	s.settleWithin(2 * time.Minute)
}

func (s *swarm) settleWithin(d time.Duration) {
	s.t.Helper()
	s.Settle(s.anyNode(), len(s.members()), d)
}

// play gives an event a day of traffic, checks that the cluster has recovered and that the invariants hold,
// and begins the next day.
func (s *swarm) play(e *event) {
	s.t.Logf("%s: %s", s.today(), e.name)
	if !s.subscribed.Load() && e.name != releaseEvent {
		s.signUp()
	}
	if s.subscribed.Load() {
		s.fillWallets()
	}
	if e.name == "split" || e.name == "borrow-in-split" { // their node returns without a restart, and must settle in time
		s.awaitRestsReset()
	}
	time.Sleep(time.Second) // for traffic before the event
	if e.damage == lossy {
		time.Sleep(2 * time.Second) // a loss reaches back to the last sign of life in a copy, which must be of this day
	}
	s.beginIncident(e.damage)
	e.run(s)
	s.settle()
	if e.damage == lossy && slices.Contains(namesOf(networkEvents), e.name) {
		s.lastNetworkFault = time.Now()
	}
	time.Sleep(time.Second / 2) // for traffic after it
	s.gate.close()
	defer s.gate.open()
	s.finishCalls()
	s.drainWallet()
	s.changeIncident(func(i *incident) { i.to = s.date() })
	s.verify(e.name)
	s.applyProbeLimit(2 * probeLimit)
	month := monthOf(s.today())
	s.check(0, "llm", "prepaid", 800)
	s.shift.Add(int64(24 * time.Hour))
	s.renew()
	if monthOf(s.today()) != month { // a refund may come before the month has any use
		s.adjust("llm", "prepaid", -200)
	}
}

func (s *swarm) today() string { return time.Unix(0, s.Now()).UTC().Format(time.DateOnly) }

func monthOf(day string) string { return day[:len("2006-01")] }
