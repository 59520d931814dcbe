package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/forward"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/ring"
)

func TestMain(m *testing.M) { suite.Main(m) }

// patience bounds every wait; a test that runs into it has failed.
const patience = 20 * time.Second

// A quietLog is a replicated log that says nothing by itself: tests hand tables to the nodes.
// n1 leads it, as the only voter, so all nodes have leases as long as n1 lives; no change
// that it wants of the table is ever made.
type quietLog struct {
	cluster, self string
	transfers     *atomic.Int32 // calls of TransferLead
}

var errNoLog = errors.New("there is no log in this test")

const quietLeader = "n1"

func (l quietLog) Leading() bool        { return l.self == quietLeader }
func (quietLog) Table() *ring.Table     { return ring.Empty(0) }
func (quietLog) Term() uint64           { return 1 }
func (quietLog) Leader() (id, _ string) { return quietLeader, "" }
func (quietLog) Servers() ([]ring.Server, error) {
	return []ring.Server{{ID: quietLeader, Voter: true}}, nil
}

func (quietLog) ChangeTable(ctx context.Context, _ *ring.Change) (ring.Epoch, error) {
	<-ctx.Done()
	return 0, errNoLog
}
func (quietLog) NoLeader(context.Context) error                       { return errNoLog }
func (quietLog) AddServer(context.Context, ring.Server) error         { return errNoLog }
func (quietLog) DemoteServer(context.Context, string) error           { return errNoLog }
func (quietLog) RemoveServer(context.Context, string) error           { return errNoLog }
func (quietLog) Abstain(bool)                                         {}
func (quietLog) Await(string)                                         {}
func (quietLog) Awaited() string                                      { return "" }
func (quietLog) Fresh() bool                                          { return false }
func (quietLog) Bootstrap([]ring.Server) error                        { return errNoLog }
func (l quietLog) ClusterID() string                                  { return l.cluster }
func (quietLog) ProposeLocal(context.Context, []byte) ([]byte, error) { return nil, errNoLog }

func (l quietLog) TransferLead(context.Context) error {
	l.transfers.Add(1)
	return nil
}

// A member is a node of a test and what it was made of.
type member struct {
	*Node
	*forward.Forwarder
	listener  *peer.Listener
	policies  atomic.Pointer[Policies]
	transfers atomic.Int32 // how often it handed the lead on
	stopped   bool
	readings  hookedClock
}

// A hookedClock can call a function before it tells the time.
type hookedClock struct {
	clock.Clock
	hook atomic.Pointer[func()]
}

func (c *hookedClock) Now() int64 {
	if hook := c.hook.Swap(nil); hook != nil {
		(*hook)()
	}
	return c.Clock.Now()
}

// beforeNext has hook called once, in the next reading by the test's own goroutine if that does not sleep until then.
func (c *hookedClock) beforeNext(hook func()) {
	synctest.Wait()
	c.hook.Store(&hook)
}

func (m *member) kill() {
	if m.stopped {
		return
	}
	m.stopped = true
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_ = m.Close(now)
	_ = m.listener.Close()
}

// startMembers starts nodes n1, n2, … that have no table yet. They share one clock.
func startMembers(t testing.TB, n int) []*member {
	t.Helper()
	members := make([]*member, n)
	c := clock.NewSystem()
	for i := range members {
		members[i] = startMember(t, "n"+strconv.Itoa(i+1), "c1", c)
	}
	return members
}

// startMembersWithoutHandIn starts members that hand in no copies, so that cold partitions stay cold.
func startMembersWithoutHandIn(t testing.TB, n int) []*member {
	t.Helper()
	members := make([]*member, n)
	c := clock.NewSystem()
	for i := range members {
		members[i] = startMemberAs(t, &peer.Identity{
			Process: event.Process{ID: "n" + strconv.Itoa(i+1), Boot: 1}, ClusterID: func() string { return "c1" },
		}, c, 64<<20, func(cfg *Config) { cfg.withoutHandIn = true })
	}
	return members
}

func startMember(t testing.TB, id, cluster string, c clock.Clock) *member {
	t.Helper()
	return startMemberWith(t, id, cluster, c, 64<<20)
}

// startMemberWith starts a member that has so many bytes for buckets.
func startMemberWith(t testing.TB, id, cluster string, c clock.Clock, memory int64) *member {
	t.Helper()
	self := &peer.Identity{Process: event.Process{ID: id, Boot: 1}, ClusterID: func() string { return cluster }}
	return startMemberAs(t, self, c, memory)
}

func startMemberAs(t testing.TB, self *peer.Identity, c clock.Clock, memory int64, changes ...func(*Config)) *member {
	t.Helper()
	id, cluster := self.Process.ID, self.ClusterID()
	listener, err := peer.Listen("127.0.0.1:0", self)
	if err != nil {
		t.Fatal(err)
	}
	addr := listener.Addr().String()
	m := &member{listener: listener, readings: hookedClock{Clock: c}}
	log := quietLog{cluster, id, &m.transfers}
	cfg := Config{
		Self:       ring.Member{ID: id, Boot: 1, PeerAddr: addr, GRPCAddr: addr, HTTPAddr: addr, State: ring.Up},
		GossipAddr: "127.0.0.1:0", Voters: 1,
		ForwardTimeout: forwardTimeout(),
		Store:          bucket.NewStore(bucket.Config{Memory: memory, Seed: 1}), OverlayMemory: 8 << 20,
		Clock: &m.readings, Identity: self, Listener: listener, Log: log, Quorum: log, Founder: log, Proposer: log,
		Policies: func() Policies {
			if p := m.policies.Load(); p != nil {
				return *p
			}
			return Policies{}
		},
		Logger: slog.New(slog.NewTextHandler(testWriter{t}, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id),
	}
	for _, change := range changes {
		change(&cfg)
	}
	node, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	m.Node, m.Forwarder = node, node.Forwarder()
	t.Cleanup(m.kill)
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	return m
}

// forwardTimeout is that of production in virtual time. On the real clock, owners may get little processor time.
func forwardTimeout() time.Duration {
	if bubble.Network() == nil {
		return 2 * time.Second
	}
	return 250 * time.Millisecond
}

// testWriter sends log lines to the test's own log, which is shown when it fails.
type testWriter struct{ t testing.TB }

func (w testWriter) Write(p []byte) (int, error) { return w.t.Output().Write(p) }

// tableOf returns a table whose partition p is owned by owner(p), a place in members.
func tableOf(epoch ring.Epoch, members []*member, owner func(p int) int) *ring.Table {
	t := &ring.Table{Epoch: epoch}
	for _, m := range members {
		t.Members = append(t.Members, m.cfg.Self)
	}
	for p := range t.Rows {
		t.Rows[p] = ring.Row{Owner: int16(owner(p)), Replica: ring.None, Target: ring.None, State: ring.Steady, Since: epoch}
	}
	return t
}

// routeBy makes every member route by one table, and waits until they have met.
func routeBy(t testing.TB, members []*member, table *ring.Table) {
	t.Helper()
	for _, m := range members {
		m.TableApplied(table)
	}
	meet(t, members)
}

// meet waits until all members of each member's table answer it, and it has a lease.
func meet(t testing.TB, members []*member) {
	t.Helper()
	eventually(t, "all members answer each other and have leases", func() error {
		for _, m := range members {
			v := m.view.Load()
			for i, p := range v.peers {
				if int16(i) != v.Self && (p == nil || !p.State().Answers) {
					return fmt.Errorf("%s does not hear %s", m.cfg.Self.ID, v.Table.Members[i].ID)
				}
			}
			if m.control.Tenure() == 0 {
				return fmt.Errorf("%s has no lease", m.cfg.Self.ID)
			}
		}
		return nil
	})
}

// moment returns the lease, the rights and the reach that a member has now.
func (m *member) moment() (now route.Moment) {
	m.control.Moment(&now)
	return now
}

// awaitRights waits until members have their rights, which a new process has not at once.
func awaitRights(t testing.TB, members ...*member) {
	t.Helper()
	eventually(t, "members hold their rights", func() error {
		for _, m := range members {
			if now := m.moment(); now.Rights.Of(now.Time, bucket.Hash{}, 100) == 0 {
				return fmt.Errorf("%s holds none", m.cfg.Self.ID)
			}
		}
		return nil
	})
}

// awaitSilence waits until a member has noticed that another node does not answer.
func awaitSilence(t testing.TB, m *member, id string) {
	t.Helper()
	eventually(t, id+" is silent", func() error {
		if !m.peer(id).Silent() {
			return fmt.Errorf("%s hears it", m.cfg.Self.ID)
		}
		return nil
	})
}

func eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	poll.Eventually(t, what, check)
}

// metric returns the value of a member's gauge or counter. label is the value of its label, if it has one.
func (m *member) metric(t testing.TB, name, label string) float64 {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(m.metrics)
	families, err := r.Gather()
	for _, f := range families {
		for _, s := range f.GetMetric() {
			if f.GetName() == name && (label == "" || s.GetLabel()[0].GetValue() == label) {
				return s.GetGauge().GetValue() + s.GetCounter().GetValue()
			}
		}
	}
	t.Fatalf("no metric %s %s: %v", name, label, err)
	return 0
}

// keyAt returns the hash of the i-th key of a partition.
func keyAt(partition, i int) bucket.Hash {
	return bucket.Hash{Hi: uint64(i), Lo: uint64(partition) + uint64(i)*bucket.Partitions}
}

// window is a limit of so many hits a day, told apart by a number.
func window(limit int64, own uint64, mode bucket.FailMode) *bucket.Rule {
	return &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: limit, Period: 24 * time.Hour}, Hash: bucket.Hash{Hi: own}, Version: 1, FailMode: mode}
}

// decide decides items, each given by its charges, at a node within a time.
func decide(m *member, within time.Duration, peek bool, items ...[]bucket.Charge) *charge.Batch {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	b := &charge.Batch{}
	for _, charges := range items {
		first := int32(len(b.Charges))
		b.Charges = append(b.Charges, charges...)
		b.Items = append(b.Items, charge.Item{First: first, End: int32(len(b.Charges)), Peek: peek})
	}
	b.Statuses = make([]bucket.Status, len(b.Charges))
	m.Decide(ctx, b)
	return b
}

// hit is a charge of one hit.
func hit(h bucket.Hash, r *bucket.Rule) bucket.Charge {
	return bucket.Charge{Hash: h, Rule: r, Hits: 1}
}

// port returns the port at which other members reach this one.
func (m *member) port() uint16 { return netip.MustParseAddrPort(m.cfg.Self.PeerAddr).Port() }

// hang holds back all answers of a member until resume is called. It still receives the requests.
func (m *member) hang() (resume func()) {
	return bubble.Network().Add(memnet.Fault{Port: m.port(), Direction: memnet.Responses, Drop: true})
}
