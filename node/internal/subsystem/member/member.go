// Package member makes a node a member of its cluster. It connects the replicated log, the cluster and the buckets,
// which call each other: all three are built before any of them starts.
//
// A Member is safe for concurrent use once it has started.
package member

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// rightsShare is the part of the bucket memory that is kept for what the node admits on
// its rights while owners are out of reach: one in twenty. Beyond that it borrows from the store.
const rightsShare = 20

// Config configures a Member.
type Config struct {
	subsystem.Env
	// Store and Cluster hold the settings of the two parts. Open adds Env and the fields that connect them.
	Store   policystore.Config
	Cluster cluster.Config

	// Dir keeps the replaced nodes, and the cluster that the node waits for.
	Dir statefile.Dir
	// Carryover is nil unless the node is stateless.
	Carryover *Carryover

	BucketMemory int64
	// ExpectedMembers is the file with the ids of the nodes that the cluster should have, or "".
	ExpectedMembers string
	// System is the clock that Run keeps in step with the other members. It is nil if the node was given a clock.
	System *clock.System
	// InlineDomain returns the name of a domain that has no document, or "" if it is not known.
	InlineDomain func(id uint64) string
	// Fail is called if the node cannot go on. It must not block.
	Fail func(why error)
}

// A Member is one node's part of the log, of the cluster and of the counts.
type Member struct {
	Self      ring.Member
	Store     *policystore.Store
	Cluster   *cluster.Node
	Buckets   *bucket.Store
	Regulator *adapt.Regulator

	cfg      Config
	dataDir  *dirfiles.Watch       // nil without a data directory
	draining atomic.Bool           // Leave has been called
	recalled atomic.Bool           // the counts that were expected at the start have come back
	former   atomic.Pointer[error] // set if the cluster was recovered without this node
	waiting  rate.Sometimes        // logs whose counts are waited for
	absent   absences
	replacer replacer
	expected atomic.Pointer[[]string] // the ids in ExpectedMembers, as this node last read them
	marking  sync.WaitGroup           // the goroutine of met
}

// Open reads the log and builds the cluster on it. The listener of cfg.Cluster is bound and not started. It belongs
// to the Member unless Open fails.
func Open(cfg Config) (*Member, error) {
	m := &Member{Self: cfg.Cluster.Self, cfg: cfg, waiting: rate.Sometimes{Interval: 10 * time.Second}}
	expected, err := readExpected(cfg.ExpectedMembers)
	if err != nil {
		return nil, err
	}
	m.expected.Store(&expected)
	if cfg.Store.Dir != nil {
		if m.dataDir, err = dirfiles.NewWatch(cfg.Dir.Path); err != nil {
			return nil, err
		}
	}
	if err := m.loadStore(); err != nil {
		return nil, err
	}
	if err := m.makeCluster(); err != nil {
		return nil, errors.Join(err, m.Store.Close())
	}
	if cfg.Carryover != nil {
		m.loadCarryover()
	}
	m.replacer.open(m)
	writableTopic.Handle(m.Cluster, m.answerWritable)
	lossTopic.Handle(m.Cluster, m.recordLoss)
	unreportedTopic.Handle(m.Cluster, m.recordUnreported)
	id := cfg.Cluster.Identity
	id.ClusterID, id.Refuse, id.Member, id.Met = m.Store.ClusterName, m.Cluster.Refuse, m.Cluster.IsMember, m.met
	id.Required = m.Store.Protocol
	m.Regulator = adapt.New(adapt.Config{
		Cluster: m.Cluster, Leading: m.Store.Leading, Apply: m.Buckets.SetFactors, CPU: adapt.CPUMeter(), Logger: cfg.Log,
		Signals: func() []policy.Signal { return m.Store.Policies().Signals() },
	})
	return m, nil
}

// loadStore reads the log. The store calls m.Cluster only after it has started.
func (m *Member) loadStore() (err error) {
	c := m.cfg.Store
	c.NodeID, c.Boot, c.Layer = m.Self.ID, m.Self.Boot, m.cfg.Cluster.Listener.Raft(m.Self.PeerAddr)
	c.Clock, c.Log, c.OnDamage = m.cfg.Clock, m.cfg.Log, m.cfg.Fail
	c.OnTable = func(t *ring.Table) { m.Cluster.TableApplied(t) }
	c.OnLead = func() { m.Cluster.LeadTaken() }
	c.Protocols = func() map[string]uint32 { return m.Cluster.Protocols() }
	c.Incompatible = func() error { return m.Cluster.Incompatible() }
	c.Abstains = func(id string) (emptied, resigned bool) { return m.Cluster.Abstains(id) }
	c.Address = func(id string) string { return m.Cluster.PeerAddr(id) }
	c.Forward = func(ctx context.Context, leader string, entry []byte) ([]byte, error) {
		return m.Cluster.Propose(ctx, leader, entry)
	}
	if m.cfg.Carryover != nil {
		c.Previous = m.cfg.Carryover.state
	}
	m.Store, err = policystore.Load(c)
	return err
}

func (m *Member) makeCluster() (err error) {
	var seed [8]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return fmt.Errorf("make a seed for receipts: %w", err)
	}
	rights := m.cfg.BucketMemory / rightsShare
	m.Buckets = bucket.NewStore(bucket.Config{Memory: m.cfg.BucketMemory - rights, Seed: binary.BigEndian.Uint64(seed[:])})
	m.Buckets.SetInForce(func() bucket.InForce { return m.Store.Policies().InForce() })

	c := m.cfg.Cluster
	c.Store, c.OverlayMemory, c.Durable = m.Buckets, rights, m.cfg.Store.Dir != nil || c.Stateless != nil
	c.Log, c.Quorum, c.Proposer, c.Roster = m.Store, m.Store, m.Store, &m.replacer
	c.Founder = namedLog{m.Store, m.cfg.Dir.File("awaited", format.Awaited)}
	c.Policies, c.Ends = m.policies, m.cfg.Fail
	c.Clock, c.Logger, c.Metrics, c.Version = m.cfg.Clock, m.cfg.Log, m.cfg.Metrics, m.cfg.Version
	m.Cluster, err = cluster.New(c)
	return err
}

// policies returns what the node tells its peers about its policies.
func (m *Member) policies() cluster.Policies {
	s := m.Store.Policies()
	p := cluster.Policies{Version: s.Version, Hash: s.Hash, Kinds: uint64(state.KnownKinds())}
	for _, q := range m.Store.Quarantined() {
		p.Quarantined = append(p.Quarantined, fmt.Sprintf("%s@%d", q.Domain, q.Version))
	}
	return p
}

// Start starts raft and accepts the connections of other nodes. The node takes part in its cluster once
// m.Cluster is started too.
func (m *Member) Start() error {
	if err := m.Store.Start(); err != nil {
		return err
	}
	m.cfg.Cluster.Listener.Start()
	register := m.cfg.Metrics.Register
	return errors.Join(register(m.Store), register(m.Regulator), register(voterMetrics{m}))
}

// Run adjusts adaptive limits, the clock and raft's timeouts, frees expired buckets, replaces members, and transfers
// the lead if the audit log fails, until ctx ends.
func (m *Member) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { m.Regulator.Run(ctx) })
	wg.Go(func() { m.tendMemory(ctx) })
	wg.Go(func() { m.tendKeys(ctx) })
	wg.Go(func() { m.watchReservations(ctx) })
	wg.Go(func() { subsystem.Every(ctx, followEvery, m.followDistance) })
	wg.Go(func() { subsystem.Every(ctx, rosterEvery, func() { m.replacer.step(ctx) }) })
	wg.Go(func() { m.watchAuditLog(ctx) })
	if m.cfg.Carryover != nil {
		wg.Go(func() { m.offerCarryover(ctx) })
	}
	if m.cfg.ExpectedMembers != "" {
		wg.Go(func() { m.followExpected(ctx) })
	}
	if m.cfg.System != nil {
		wg.Go(func() { subsystem.Every(ctx, followEvery, func() { m.followClock(m.cfg.System) }) })
	}
	wg.Wait()
}

// Leave hands the node's partitions to the other members.
func (m *Member) Leave(ctx context.Context) error {
	m.draining.Store(true)
	return m.Cluster.Leave(ctx)
}

// Draining reports whether Leave has been called.
func (m *Member) Draining() bool { return m.draining.Load() }

// errRecalling is why a node that starts is not ready while counts come back.
var errRecalling = errors.New("the counts of the last run are being read")

// CountsBack returns nil once the counts that the cluster expected at the start of this node have come back.
// Until then a key that is spent could be admitted, and a strict one denied.
func (m *Member) CountsBack() error {
	if m.recalled.Load() {
		return nil
	}
	listed := m.Cluster.Ready() == nil // first: the partitions that the table gives this node are known then
	if m.Cluster.Copies().Busy() {
		return m.whyRecalling()
	}
	if listed {
		m.recalled.Store(true)
	}
	return nil
}

// whyRecalling names the nodes whose counts are waited for, if there are any, and logs them now and then.
func (m *Member) whyRecalling() error {
	ids := strings.Join(m.Cluster.Copies().Awaited(), ", ")
	if ids == "" {
		return errRecalling
	}
	m.waiting.Do(func() {
		m.cfg.Log.Info("waiting for nodes that have counts of the last run, for counts_wait at most", "nodes", ids)
	})
	return fmt.Errorf("waiting for the counts of %s: start what is missing, or wait until counts_wait has passed", ids)
}

// Close closes the log and the peer listener. The caller closes m.Cluster first, and can save the final counts
// between the two.
func (m *Member) Close() error {
	err := errors.Join(m.Store.Close(), m.cfg.Cluster.Listener.Close())
	m.marking.Wait()
	return err
}

// HasDocument reports whether a document of a domain is in force.
func (m *Member) HasDocument(domain string) bool { return m.Store.Policies().Has(domain) }
