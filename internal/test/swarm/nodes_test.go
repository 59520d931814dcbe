//go:build slow

package cli_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirnode "github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A swarm is a cluster in this process whose clock skips from day to day, with its clients and their books. Places 0 to 2
// are the usual members, places 3 and 4 join at times, and place 5 is the node of another region.
type swarm struct {
	t       *testing.T
	random  *rand.Rand // only events use it
	shift   atomic.Int64
	configs []weirnode.Config
	nodes   []*weirnode.Node
	// releases has the usual members that run the binary of the last release.
	releases [3]*process.Process
	clients  []weirv1.LimiterClient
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

// The ports of a node in virtual time.
const (
	grpcPort   = 7070
	peerPort   = 7071
	regionPort = 7073
	gossipPort = 7946
)

var (
	usualNodes = []int{0, 1, 2}
	spareNodes = []int{3, 4}
)

// hostOf returns the IP address of a node in virtual time.
func hostOf(place int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 1, byte(place + 1)}) }

// address returns where a node listens. On real sockets, that is any free port.
func (s *swarm) address(place int, port uint16) string {
	if bubble.Network() == nil {
		return process.Addr(s.t)
	}
	return netip.AddrPortFrom(hostOf(place), port).String()
}

func (s *swarm) Now() int64 { return time.Now().UnixNano() + s.shift.Load() }

// newSwarm starts the cluster and its traffic at noon, so that a month ends within the days of its events.
// If a release's binary is to join, the swarm starts at the machine's time instead.
func newSwarm(t *testing.T, seed uint64, names []string) *swarm {
	s := stoppedSwarm(t, seed)
	now := time.Now().UTC()
	if clearOfMidnight := now.Hour() > 0 && now.Hour() < 23; names[0] != releaseEvent || !clearOfMidnight {
		s.shift.Store(int64(time.Until(time.Date(now.Year(), now.Month()-1, -s.random.IntN(len(names)), 12, 0, 0, 0, time.UTC))))
	}
	s.start(usualNodes...)
	s.settle()
	s.apply()
	s.run("policy", "apply", "--yes", s.file(otherDomain))
	s.tighten()
	s.startTraffic(seed)
	return s
}

// stoppedSwarm returns a swarm whose nodes are configured, and not started.
func stoppedSwarm(t *testing.T, seed uint64) *swarm {
	s := &swarm{
		t: t, random: rand.New(rand.NewPCG(seed, 1)), nodes: make([]*weirnode.Node, regionNode+1), books: newBooks(),
		bills: map[string][]billRow{}, gate: make(gate, workers),
		snapshot: "file:" + volume.InMemory(t), plan: plan{name: "quota", unit: "tokens", limit: 10_000_000},
	}
	if network := bubble.Network(); network != nil {
		network.Seed(seed)
	}
	s.configure()
	return s
}

func (s *swarm) configure() {
	receiver := bubble.NewServer(&s.books)
	s.t.Cleanup(receiver.Close)
	receivers := s.file("receivers: [{type: webhook, secret: a-secret-of-enough-bytes-for-it, url: '" + receiver.URL + "'}]")
	log := createNodesLog(s.t)
	var seeds []string
	for i := range s.nodes {
		cfg := nodetest.Config(s.t, fmt.Sprint("n", i+1))
		cfg.GRPCAddr, cfg.PeerAddr = s.address(i, grpcPort), s.address(i, peerPort)
		cfg.GossipAddr, cfg.RegionAddr = s.address(i, gossipPort), s.address(i, regionPort)
		cfg.Clock, cfg.BucketMemory = s, 8<<20
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		s.configs, seeds = append(s.configs, cfg), append(seeds, cfg.GossipAddr)
		s.clients = append(s.clients, weirv1.NewLimiterClient(nodetest.Dial(s.t, cfg.GRPCAddr)))
	}
	for i := range regionNode {
		cfg := &s.configs[i]
		cfg.Join, cfg.Notify, cfg.BootstrapExpect = seeds[:len(usualNodes)], receivers, len(usualNodes)
	}
	s.t.Cleanup(s.killAll)
}

// createNodesLog creates the file for the logs of all nodes, which are too long for the test's output. It is removed only
// if the test passes. Its path is logged at once, because a panic or a timeout runs no cleanup.
func createNodesLog(t *testing.T) *os.File {
	log, err := os.CreateTemp("", "weir-swarm-*.log") //nolint:usetesting // it must outlast a failed test
	must(t, err)
	t.Logf("if this run fails, the nodes' logs stay in %s", log.Name())
	t.Cleanup(func() {
		must(t, log.Close())
		if !t.Failed() {
			must(t, os.Remove(log.Name()))
		}
	})
	return log
}

// file returns the path of a new file with a text.
func (s *swarm) file(text string) string {
	path := filepath.Join(s.t.TempDir(), "file.yaml")
	must(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s *swarm) start(places ...int) {
	for _, i := range places {
		var err error
		s.nodes[i], err = weirnode.Start(s.t.Context(), s.configs[i])
		must(s.t, err)
	}
	for _, i := range places {
		poll.Eventually(s.t, s.configs[i].NodeID+" to be ready", s.nodes[i].Ready)
	}
}

// startRelease starts a usual member with the binary of the last release.
func (s *swarm) startRelease(place int) {
	c := &s.configs[place]
	s.releases[place] = process.Launch(s.t, exec.Command(*swarmRelease, "serve", "--node-id", c.NodeID, "--data-dir", c.DataDir,
		"--grpc-addr", c.GRPCAddr, "--http-addr", c.HTTPAddr, "--peer-addr", c.PeerAddr, "--gossip-addr", c.GossipAddr,
		"--region-addr", c.RegionAddr, "--join", strings.Join(c.Join, ","), "--notify", c.Notify,
		"--bucket-memory", fmt.Sprint(c.BucketMemory>>20, "MiB"),
		"--forward-timeout", c.ForwardTimeout.String(), "--check-timeout", c.CheckTimeout.String()))
}

// runs reports whether a place has a node of either release.
func (s *swarm) runs(place int) bool {
	return s.nodes[place] != nil || place < len(s.releases) && s.releases[place] != nil
}

// stop stops nodes in order, each some time after the one before, and waits for all.
func (s *swarm) stop(apart time.Duration, places ...int) {
	var wg sync.WaitGroup
	for _, i := range places {
		n := s.nodes[i]
		s.nodes[i] = nil
		wg.Go(func() {
			if err := n.Close(s.t.Context()); err != nil {
				s.t.Errorf("stop %s: %v", s.configs[i].NodeID, err)
			}
		})
		time.Sleep(apart)
	}
	wg.Wait()
}

func (s *swarm) kill(places ...int) {
	for _, i := range places {
		if s.nodes[i] != nil {
			s.nodes[i].Kill()
			s.nodes[i] = nil
			s.extendFault()
		}
	}
}

func (s *swarm) killAll() {
	for place := range s.nodes {
		s.kill(place)
	}
}

// empty gives stopped nodes new data directories.
func (s *swarm) empty(places ...int) {
	for _, i := range places {
		s.configs[i].DataDir = volume.InMemory(s.t)
	}
}

// isolate cuts a usual member off from the others until mend is called.
func (s *swarm) isolate(place int) (mend func()) {
	return bubble.Network().Cut(hostOf(place), hostOf((place+1)%len(usualNodes)), hostOf((place+2)%len(usualNodes)))
}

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

// anyNode returns the place of a member that runs.
func (s *swarm) anyNode() int { return s.members()[0] }

// settle waits until the members that run have all partitions in place.
func (s *swarm) settle() {
	s.t.Helper()
	s.settleWithin(2 * time.Minute)
}

func (s *swarm) settleWithin(d time.Duration) {
	s.t.Helper()
	s.run("cluster", "wait", "--members", fmt.Sprint(len(s.members())), "--timeout", d.String())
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
