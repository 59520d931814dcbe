//go:build slow

package drill

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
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

	"github.com/weir-io/weir/chaos/network"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirnode "github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A swarm is a cluster in this process whose clock skips from day to day, with its clients and their books. Places 0 to 2
// are the usual members, place 3 joins at times, and place 4 is the node of another region.
type swarm struct {
	t       *testing.T
	random  *rand.Rand // only events use it
	shift   atomic.Int64
	configs []weirnode.Config
	nodes   []*weirnode.Node
	// releases has the usual members that run the binary of the last release.
	releases [3]*process.Process
	clients  []weirv1.LimiterClient
	links    *network.Network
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
	// gate is held for writing while no request may be under way.
	gate sync.RWMutex
	books
}

const (
	spareNode  = 3
	regionNode = 4
)

var (
	usualNodes = []int{0, 1, 2}
	// swarms counts the swarms of this process, each of which has loopback addresses of its own.
	swarms atomic.Int32
)

func (s *swarm) Now() int64 { return time.Now().UnixNano() + s.shift.Load() }

// newSwarm starts the cluster and its traffic at noon, so that a month ends within the days of its events.
// If a release's binary is to join, the swarm starts at the machine's time instead.
func newSwarm(t *testing.T, seed uint64, names []string) *swarm {
	s := &swarm{
		t: t, random: rand.New(rand.NewPCG(seed, 1)), nodes: make([]*weirnode.Node, regionNode+1), books: newBooks(),
		bills:    map[string][]billRow{},
		snapshot: "file:" + volume.InMemory(t), plan: plan{name: "quota", unit: "tokens", limit: 10_000_000},
	}
	now := time.Now().UTC()
	if clearOfMidnight := now.Hour() > 0 && now.Hour() < 23; names[0] != releaseEvent || !clearOfMidnight {
		s.shift.Store(int64(time.Until(time.Date(now.Year(), now.Month()-1, -s.random.IntN(len(names)), 12, 0, 0, 0, time.UTC))))
	}
	s.configure()
	s.start(usualNodes...)
	s.settle()
	s.apply()
	s.run("policy", "apply", "--yes", s.file(otherDomain))
	s.tighten()
	s.startTraffic(seed)
	return s
}

func (s *swarm) configure() {
	receiver := httptest.NewServer(&s.books)
	s.t.Cleanup(receiver.Close)
	receivers := s.file("receivers: [{type: webhook, secret: a-secret-of-enough-bytes-for-it, url: '" + receiver.URL + "'}]")
	block, own := byte(20+os.Getpid()%200), byte(20+2*((os.Getpid()/200+int(swarms.Add(1)))%100))
	log, err := os.Create(filepath.Join(s.t.ArtifactDir(), "nodes.log"))
	must(s.t, err)
	var ends []network.Node
	for i := range byte(len(s.nodes)) {
		cfg := nodetest.Config(s.t, fmt.Sprint("n", i+1))
		end := network.Node{
			Name: cfg.NodeID, TCP: []uint16{7071, 7946}, UDP: []uint16{7946},
			Bound: netip.AddrFrom4([4]byte{127, block, own, i + 1}), Advertised: netip.AddrFrom4([4]byte{127, block, own + 1, i + 1}),
		}
		cfg.PeerAddr, cfg.GossipAddr, cfg.Advertise = fmt.Sprint(end.Bound, ":7071"), fmt.Sprint(end.Bound, ":7946"), end.Advertised.String()
		cfg.GRPCAddr, cfg.RegionAddr, cfg.Clock, cfg.BucketMemory = process.Addr(s.t), fmt.Sprint(end.Bound, ":", regionPort), s, 8<<20
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		if i != regionNode {
			for seed := range usualNodes {
				cfg.Join = append(cfg.Join, fmt.Sprintf("127.%d.%d.%d:7946", block, own+1, seed+1))
			}
			cfg.Notify, cfg.BootstrapExpect = receivers, len(usualNodes)
		}
		ends, s.configs = append(ends, end), append(s.configs, cfg)
		s.clients = append(s.clients, weirv1.NewLimiterClient(nodetest.Dial(s.t, cfg.GRPCAddr)))
	}
	s.links, err = network.Listen(ends)
	must(s.t, err)
	s.t.Cleanup(func() {
		s.kill(0, 1, 2, spareNode, regionNode)
		must(s.t, s.links.Close())
		must(s.t, log.Close())
	})
}

// file returns the path of a new file with a text.
func (s *swarm) file(text string) string {
	path := filepath.Join(s.t.TempDir(), "file.yaml")
	must(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s *swarm) start(places ...int) {
	for _, i := range places {
		// A command that another swarm is starting has a copy of this process's sockets, also of one that was just closed.
		var err error
		poll.Within(s.t, 20*time.Second, "the ports of "+s.configs[i].NodeID, func() error {
			s.nodes[i], err = weirnode.Start(s.t.Context(), s.configs[i])
			if err != nil && strings.Contains(err.Error(), "is taken") {
				return err
			}
			return nil
		})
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
		"--region-addr", c.RegionAddr, "--advertise", c.Advertise, "--join", strings.Join(c.Join, ","), "--notify", c.Notify,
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

// empty gives stopped nodes new data directories.
func (s *swarm) empty(places ...int) {
	for _, i := range places {
		s.configs[i].DataDir = volume.InMemory(s.t)
	}
}

// isolate cuts a node off from the others of its region.
func (s *swarm) isolate(place int) {
	for _, other := range s.configs[:regionNode] {
		s.links.Cut(s.configs[place].NodeID, other.NodeID, true)
		s.links.Cut(other.NodeID, s.configs[place].NodeID, true)
	}
}

// shuffled returns the usual members in random order.
func (s *swarm) shuffled() []int { return s.random.Perm(len(usualNodes)) }

// anyNode returns the place of a member that runs.
func (s *swarm) anyNode() int {
	return slices.IndexFunc([]int{0, 1, 2, spareNode, regionNode}, s.runs)
}

// run runs a command against a member, again if it fails: there may be no leader for a moment.
func (s *swarm) run(args ...string) string { return s.runAt(s.anyNode(), args...) }

func (s *swarm) runAt(place int, args ...string) (out string) {
	s.t.Helper()
	poll.Eventually(s.t, "a command to succeed", func() (err error) {
		out, err = weir(s.t, append(args, "--addr", s.configs[place].GRPCAddr)...)
		return err
	})
	return out
}

// offline runs a command that asks no node.
func (s *swarm) offline(args ...string) {
	s.t.Helper()
	_, err := weir(s.t, args...)
	must(s.t, err)
}

// settle waits until the members that run have all partitions in place.
func (s *swarm) settle() {
	s.t.Helper()
	members := 0
	for place := range regionNode {
		if s.runs(place) {
			members++
		}
	}
	s.run("cluster", "wait", "--members", fmt.Sprint(members), "--timeout", "2m")
}

// play gives an event a day of traffic, checks the invariants, and begins the next day.
func (s *swarm) play(e *event) {
	s.t.Logf("%s: %s", s.today(), e.name)
	if !s.subscribed.Load() && e.name != releaseEvent {
		s.signUp()
	}
	if s.subscribed.Load() {
		s.fillWallets()
	}
	time.Sleep(time.Second) // for traffic before the event
	if e.damage == lossy {
		time.Sleep(2 * time.Second) // a loss reaches back to the last sign of life in a copy, which must be of this day
	}
	s.beginIncident(e.damage)
	e.run(s)
	s.settle()
	time.Sleep(time.Second / 2) // for traffic after it
	s.gate.Lock()
	defer s.gate.Unlock()
	s.finishCalls()
	s.drainWallet()
	s.changeIncident(func(i *incident) { i.to = s.date() })
	s.verify(e.name)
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
