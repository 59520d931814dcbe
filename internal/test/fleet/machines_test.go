//go:build slow

package cli_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	weirnode "github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A machine has an address, a disk, and at times a running node.
type machine struct {
	weirnode.Config
	place int // see hostOf
	node  *weirnode.Node
	conn  *grpc.ClientConn
}

// A cloud hands out the addresses of fleets in virtual time.
type cloud struct {
	t      *testing.T
	random *rand.Rand
	// moves draws which restarts get a new address. It is apart from random, so that it changes no seed's events.
	moves  *rand.Rand
	log    *slog.Logger
	places int
	// unplugged has, for each address that drops all packets, the function that ends this.
	unplugged map[int]func()
}

// A fleet is a group of machines that should be one cluster, and the books of its client.
type fleet struct {
	*cloud
	// seeds is the --join of new machines. At first it names seedFile, which lists the running machines as a DNS name would.
	seeds    []string
	seedFile string
	changes  int // of the policies
	charged  int // the hits of each counted key
	firstKey int // of the counted keys
	// mayBeCold is set if a key's owner and replica may have been lost together. Its verdicts then say cold until its window ends.
	mayBeCold bool

	mu      sync.Mutex
	running []*machine // written under mu, by the test's goroutine
}

func newCloud(t *testing.T, seed uint64) *cloud {
	bubble.Network().Seed(seed)
	log := slog.New(slog.NewTextHandler(createNodesLog(t), nil))
	return &cloud{
		t: t, random: rand.New(rand.NewPCG(seed, 2)), moves: rand.New(rand.NewPCG(seed, 3)), log: log, unplugged: map[int]func(){},
	}
}

func (c *cloud) newPlace() int {
	c.places++
	return c.places - 1
}

func addressAt(place int, port uint16) string {
	return netip.AddrPortFrom(hostOf(place), port).String()
}

func (c *cloud) emptyFleet() *fleet {
	f := &fleet{cloud: c, seedFile: filepath.Join(c.t.TempDir(), "seeds")}
	f.seeds = []string{"file:" + f.seedFile}
	return f
}

// newFleet starts a machine in each of some zones, which are letters. The first three found the cluster.
func (c *cloud) newFleet(zones string, changes ...func(*machine)) *fleet {
	f := c.emptyFleet()
	for i, zone := range zones {
		m := f.newMachine(c.newPlace(), strings.Trim(string(zone), "-"))
		if i < 3 {
			m.BootstrapExpect = 3
		}
		for _, change := range changes {
			change(m)
		}
		f.start(m)
	}
	f.settle()
	f.change()
	return f
}

// newMachine returns a machine with an empty disk, whose id is derived from its address.
func (f *fleet) newMachine(place int, zone string) *machine {
	m := &machine{Config: nodetest.Config(f.t, fmt.Sprint("ip-", place+1))}
	m.moveTo(place)
	m.Zone, m.Join, m.BucketMemory, m.Logger = zone, f.seeds, 16<<20, f.log
	f.t.Cleanup(func() {
		if m.node != nil {
			m.node.Kill()
		}
	})
	return m
}

// moveTo gives a stopped machine the address of a place. It keeps its id and its disk.
func (m *machine) moveTo(place int) {
	m.place = place
	m.GRPCAddr, m.PeerAddr, m.GossipAddr = addressAt(place, grpcPort), addressAt(place, peerPort), addressAt(place, gossipPort)
}

// add starts a new machine at a new address.
func (f *fleet) add(zone string) *machine { return f.start(f.newMachine(f.newPlace(), zone)) }

// startElsewhere starts a stopped machine at a new address, as Kubernetes starts the pod of a StatefulSet.
func (f *fleet) startElsewhere(m *machine) *machine {
	m.moveTo(f.newPlace())
	return f.start(m)
}

// startAgain starts a stopped machine, and draws whether it gets a new address.
func (f *fleet) startAgain(m *machine) *machine {
	if f.moves.IntN(2) == 0 {
		return f.startElsewhere(m)
	}
	return f.start(m)
}

func (f *fleet) start(m *machine) *machine {
	if plugIn := f.unplugged[m.place]; plugIn != nil {
		plugIn()
		delete(f.unplugged, m.place)
	}
	n, err := weirnode.Start(f.t.Context(), m.Config)
	must(f.t, err)
	m.node, m.conn = n, nodetest.Dial(f.t, m.GRPCAddr)
	f.list(append(f.machines(), m))
	return m
}

func (f *fleet) machines() []*machine {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.running)
}

// list makes some machines those that seeds and clients find.
func (f *fleet) list(running []*machine) {
	var seeds []byte
	for _, m := range running {
		seeds = fmt.Appendln(seeds, m.GossipAddr)
	}
	must(f.t, atomicfile.Write(f.seedFile, seeds))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running = running
}

func (f *fleet) unlist(gone ...*machine) {
	f.list(slices.DeleteFunc(f.machines(), func(m *machine) bool { return slices.Contains(gone, m) }))
}

// stop stops a node in order.
func (f *fleet) stop(m *machine) {
	f.unlist(m)
	must(f.t, m.node.Close(f.t.Context()))
	m.node = nil
}

// vanish ends machines at once. Their addresses do not even refuse connections.
func (f *fleet) vanish(gone ...*machine) {
	f.unlist(gone...)
	for _, m := range gone {
		host := hostOf(m.place)
		f.unplugged[m.place] = bubble.Network().Add(memnet.Fault{To: host, Drop: true}, memnet.Fault{From: host, Drop: true})
	}
	for _, m := range gone {
		m.node.Kill()
		m.node = nil
	}
}

// useVirtualAddress gives new machines one seed, which passes the connections of each host to the running machines in turn.
func (f *fleet) useVirtualAddress() {
	f.seeds = []string{addressAt(f.newPlace(), gossipPort)}
	listener, err := netstack.Listen("tcp", f.seeds[0])
	must(f.t, err)
	var wg sync.WaitGroup
	pass := func(to, from net.Conn) {
		_ = from.SetDeadline(time.Now().Add(5 * time.Second))
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	wg.Go(func() {
		turns := map[netip.Addr]int{}
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			from := netip.MustParseAddrPort(in.RemoteAddr().String()).Addr()
			turn := turns[from]
			turns[from]++
			wg.Go(func() {
				defer func() { _ = in.Close() }()
				all := f.machines()
				if len(all) == 0 {
					return
				}
				if out, err := netstack.Dial(f.t.Context(), "tcp", all[turn%len(all)].GossipAddr); err == nil {
					wg.Go(func() { pass(out, in) })
					pass(in, out)
				}
			})
		}
	})
	f.t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
}

func (c *cloud) within(limit time.Duration, what string, check func() error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	must(c.t, await.Every(ctx, time.Second/2, what, check))
}

func (c *cloud) file(text string) string {
	path := filepath.Join(c.t.TempDir(), "file.yaml")
	must(c.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// run runs a command against the machine that has run longest.
func (f *fleet) run(args ...string) string {
	f.t.Helper()
	out, err := weir(f.t, append(args, "--addr", f.running[0].GRPCAddr)...)
	must(f.t, err)
	return out
}

func (f *fleet) settle() {
	f.t.Helper()
	for _, m := range f.running {
		f.within(time.Minute, m.NodeID+" to be ready", m.node.Ready)
	}
	f.run("cluster", "wait", "--members", fmt.Sprint(len(f.running)), "--timeout", "3m")
}

func (f *fleet) members() *weirv1.ListMembersResponse {
	list, err := weirv1.NewAdminClient(f.running[0].conn).ListMembers(f.t.Context(), &weirv1.ListMembersRequest{})
	must(f.t, err)
	return list
}

// voters returns the running machines that vote, the leader first, and the others.
func (f *fleet) voters() (voters, others []*machine) {
	list := f.members()
	for _, m := range f.running {
		votes := slices.ContainsFunc(list.GetMembers(), func(member *weirv1.Member) bool {
			return member.GetNodeId() == m.NodeID && member.GetRaftSuffrage() == "voter"
		})
		switch {
		case m.NodeID == list.GetLeader():
			voters = slices.Insert(voters, 0, m)
		case votes:
			voters = append(voters, m)
		default:
			others = append(others, m)
		}
	}
	return voters, others
}

// problems returns what the doctor finds, as one string.
func (f *fleet) problems() string {
	found, err := weirv1.NewDoctorClient(f.running[0].conn).Diagnose(f.t.Context(), &weirv1.DiagnoseRequest{})
	must(f.t, err)
	return fmt.Sprint(found.GetProblems(), found.GetNotes())
}
