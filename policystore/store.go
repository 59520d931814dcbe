package policystore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/crashloop"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Aliases of the types that callers of a Store need.
type (
	// A Change is a request to change the policies of the cluster.
	Change = state.Change
	// An Origin holds the author and the precondition of a change.
	Origin = state.Origin
	// A Document is the policies of one domain as they were written.
	Document = state.Document
	// A Result is the versions after a change.
	Result = state.Result
	// A Quarantined is a document that a node cannot put in force.
	Quarantined = active.Quarantined
)

var (
	// ErrNoLeader is returned by changes if no leader was found in time; the error that
	// wraps it names the voters that do not answer. Whether the change was made is not
	// known. It is safe to try again.
	ErrNoLeader = errors.New("no leader")
	// ErrNotLeader is returned if an operation needs the leader and this node does not lead. Nothing
	// was changed: ask the node that Leader names.
	ErrNotLeader = state.ErrNotLeader
	// ErrStale is returned if another change came first: read again, then try.
	ErrStale = state.ErrStale
	// ErrInvalid is returned for changes that no cluster would take.
	ErrInvalid = state.ErrInvalid
	// ErrSeeded is returned for a seed if the cluster has or had policies.
	ErrSeeded = state.ErrSeeded
	// ErrNoRecord is returned by changes of a record that does not exist.
	ErrNoRecord = state.ErrNoRecord
	// ErrRollout is returned for a change of a domain whose rollout runs, and for a move that comes
	// too late.
	ErrRollout = state.ErrRollout
	// ErrUnknown is returned for a kind of change that a node may not know. The same change succeeds after the upgrade.
	ErrUnknown = state.ErrUnknown
	// ErrLags is returned by Apply if the change was committed but has not reached this node's log in
	// time. Other nodes decide by it.
	ErrLags = errors.New("the log of this node lags behind")
	// ErrClosed is returned by a store that was closed.
	ErrClosed = errors.New("the log is closed")
)

// Config is what a Store is opened with.
type Config struct {
	NodeID string
	Boot   ring.Boot        // of this process, as the table will name it
	Dir    *datadir.Dir     // nil = in memory
	Layer  raft.StreamLayer // raft's connections; Layer.Addr is what others dial. Close closes it
	// Forward calls ProposeLocal at the leader, a node id, and returns what that returned.
	// nil = a cluster of one.
	Forward func(ctx context.Context, leader string, entry []byte) (result []byte, err error)
	// Address returns the newest known peer address of a node, empty for the one in
	// raft's configuration: nodes may come back elsewhere. nil = none is known. It must
	// not block or call the store.
	Address func(nodeID string) string
	// Protocols returns, by node id, the newest peer protocol that each other node which responds has in common with this
	// one. nil = none responds.
	Protocols func() map[string]uint32
	// Incompatible returns an error if this node has no leader because other nodes refuse its release. It must not block.
	// nil = none does.
	Incompatible func() error
	// Abstains reports whether another node that answers is known to give no vote, because it has lost its log, or
	// because its log says that it has passed its vote on. It must not block. nil = none is known.
	Abstains func(nodeID string) (emptied, resigned bool)
	// Followed returns an error that says why, if one of the domains follows files. nil = none does.
	Followed func(ctx context.Context, domains []string) error
	// OnTable is called with every table in the order of the log, before Table
	// returns it. It must not block.
	OnTable func(*ring.Table)
	// OnPolicies is called with every snapshot of policies that came into force, in
	// order, after Policies returns it.
	OnPolicies func(*policy.Snapshot)
	// OnEvent is called when an emergency or a rollout starts, steps or ends. It must not block. It may be nil.
	OnEvent func(Event)
	// OnLead is called when Leading becomes true. It must not block.
	OnLead func()
	// OnDamage is called once if a damaged entry stops the store. It must not block.
	OnDamage func(why error)
	// Audit stores the lines of the audit chain; nil = nothing does.
	Audit AuditLog
	// TerseAudit keeps the content of documents and records out of the audit records that this node words as the
	// leader: the log is encrypted, and the audit files are not.
	TerseAudit bool
	// Credential reports whether the values of an attribute are stored as digests; nil = none are.
	Credential func(attribute string) bool
	// ClientLabel returns what the history and the audit log say in place of a client's id, which may be an API key.
	// nil = the id.
	ClientLabel func(s *policy.Snapshot, domain, id string) string
	// Snapshots says that this node keeps cold copies of counts. If it does not, plans warn of
	// policies that rely on them.
	Snapshots bool
	// Stateless says that the cluster may lose its log at any time. Changes that must not be lost are refused.
	Stateless bool
	// AcceptsMissingLists lets policies name lists that do not exist, as Stateless does. A proxy must take its policies before
	// anybody can give its node a list.
	AcceptsMissingLists bool
	// Previous returns the state of the cluster that this stateless node has left, or nil. Its table names the node. If the
	// node founds a cluster, that begins with this state under a new id. Previous may be nil.
	Previous func() *state.State
	Clock    clock.Clock // dates changes; nil = the system's
	Log      *slog.Logger

	wrapDisk      func(raftdisk.Store) raftdisk.Store // tests: a disk that hangs or fails
	beforeCompile func(docs []*document.Document)     // tests: a compilation that panics or takes long
}

func (c *Config) fill() error {
	switch {
	case c.NodeID == "":
		return errors.New("open the log: the node has no id")
	case c.Layer == nil:
		return errors.New("open the log: raft has no connections")
	case c.Dir != nil && c.Dir.NodeID() != c.NodeID:
		return fmt.Errorf("open the log: node %s in the data dir of node %q", c.NodeID, c.Dir.NodeID())
	}
	if c.Protocols == nil {
		c.Protocols = func() map[string]uint32 { return nil }
	}
	if c.OnTable == nil {
		c.OnTable = func(*ring.Table) {}
	}
	if c.OnPolicies == nil {
		c.OnPolicies = func(*policy.Snapshot) {}
	}
	if c.OnLead == nil {
		c.OnLead = func() {}
	}
	if c.OnDamage == nil {
		c.OnDamage = func(error) {}
	}
	if c.Audit == nil {
		c.Audit = noAuditLog{}
	}
	if c.Clock == nil {
		c.Clock = clock.NewSystem()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// A Store is one node's part of the replicated log. It is safe for concurrent use.
type Store struct {
	cfg   Config
	log   *slog.Logger
	group *group // raft and what it stands on
	fresh bool
	home  string // name of the directory's cluster when it was opened; empty = none yet
	past  past   // set before raft starts

	lastGood *ring.Table // the table of the last-good bundle, which Start delivers; nil if there is none

	applied     atomic.Pointer[state.State] // stored by the state machine only
	quarantined atomic.Uint64               // entries whose application panicked
	table       atomic.Pointer[ring.Table]  // stored by deliver only, once it runs
	force       atomic.Pointer[active.Set]  // stored by activate only
	principals  atomic.Pointer[auth.Table]  // stored by the state machine only, once it runs
	informed    atomic.Bool                 // principals are of the bundle, or the log has caught up
	tried       atomic.Uint64               // newest policy version activate has dealt with
	foreign     atomic.Pointer[error]       // the log is of another cluster than the directory
	damaged     atomic.Pointer[error]       // see guardedLog
	votes       atomic.Bool                 // see mayVote
	disk        atomic.Pointer[error]       // why the disk takes no write; nil = it does
	led         atomic.Uint64               // newest term this node led with all before it applied
	refounded   atomic.Bool                 // see Refounded
	protocol    atomic.Uint32               // see Protocol; stored by the state machine only, once it runs
	news        broadcast.Broadcast         // any of the above or raft's leader changed

	regions atomic.Pointer[weirv1.StoredRegions] // stored by the state machine only, once it runs

	tables    chan *ring.Table // from the state machine to deliver; closed by Close
	restored  bool             // see Restored
	recompile chan struct{}    // applied has other policies; closed by Close
	unsaved   chan struct{}    // the directory lags; closed when deliver and activate ended
	watch     chan raft.Observation

	probation *crashloop.List        // nil without a directory
	changes   *prometheus.CounterVec // by kind
	compiler  *active.Compiler       // used only while work or loops is not done
	propose   chan struct{}          // holds one token: changes of policies are checked and appended one by one
	notes     chan struct{}          // holds a token for each note that raft has not answered
	noting    chan struct{}          // holds a token for each note of this node that is on its way to the leader
	probe     probe

	ctx     context.Context // ends when Close begins
	stop    context.CancelFunc
	mu      sync.Mutex
	ended   bool           // guarded by mu
	work    sync.WaitGroup // goroutines that need raft; added to under mu while !ended
	loops   sync.WaitGroup // deliver and activate, which the state machine needs
	saver   sync.WaitGroup // keep
	closing sync.Once
	err     error // of the close
}

// Open starts raft on what the directory holds. A store without state waits, for
// Bootstrap here or for a leader that adds this node. Before it returns, the last-good
// bundle's table was delivered and its policies are in force. A directory of an earlier
// release is migrated first, and one with a new data key is rewritten.
func Open(cfg Config) (*Store, error) {
	s, err := Load(cfg)
	if err != nil {
		return nil, err
	}
	if err := s.Start(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Load is the first half of [Open]: it reads and checks the directory, and puts the last-good policies in force.
// It calls none of the functions of cfg that reach the cluster, so the caller can build the cluster on the store
// before [Store.Start]. Methods that need raft, such as Leader and Apply, must not be called until then.
func Load(cfg Config) (*Store, error) {
	if err := cfg.fill(); err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, log: cfg.Log,
		changes: newChangesCounter(),
		tables:  make(chan *ring.Table, 64), recompile: make(chan struct{}, 1), unsaved: make(chan struct{}, 1),
		watch: make(chan raft.Observation, 16), propose: make(chan struct{}, 1),
		notes: make(chan struct{}, maxNotes), noting: make(chan struct{}, maxNotes),
	}
	if cfg.Dir != nil {
		if name := cfg.Dir.Superseded(); name != "" {
			return nil, FormerMember(name)
		}
		if err := prepareDir(cfg.Dir, cfg.Log); err != nil {
			return nil, err
		}
		if err := sealDir(cfg.Dir, cfg.Log); err != nil {
			return nil, err
		}
		s.home = cfg.Dir.ClusterName()
	}
	s.applied.Store(state.New())
	s.table.Store(state.New().Table)
	s.principals.Store(state.New().Principals)
	if err := s.startInForce(); err != nil {
		return nil, err
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	if err := s.openGroup(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Start delivers the last-good table and starts raft. It is called once, after [Load]. If it fails, the store must
// still be closed.
func (s *Store) Start() error {
	if s.lastGood != nil {
		s.cfg.OnTable(s.lastGood)
		s.table.Store(s.lastGood)
	}
	s.loops.Go(s.deliver)
	s.loops.Go(s.activateAll)
	s.saver.Go(s.keep)
	if err := s.startRaft(); err != nil {
		return err
	}
	group := s.group
	observer := raft.NewObserver(s.watch, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	group.raft.RegisterObserver(observer)
	s.work.Go(func() {
		defer group.raft.DeregisterObserver(observer)
		s.followLead()
	})
	s.work.Go(s.watchProtocol)
	s.work.Go(s.watchUpgrade)
	s.work.Go(s.watchSecrets)
	if group.disk != nil {
		s.work.Go(s.watchHashed)
		s.work.Go(s.watchDisk)
	}
	return nil
}

// begin reports whether the store is open, and keeps Close waiting until the caller
// has called s.work.Done.
func (s *Store) begin() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return ErrClosed
	}
	s.work.Add(1)
	return nil
}

// endLoops ends the goroutines that raft's state machine feeds; it feeds them no more.
func (s *Store) endLoops() {
	close(s.tables)
	close(s.recompile)
	s.loops.Wait()
	s.compiler.Wait()
	if s.probation != nil {
		s.probation.Close()
	}
	close(s.unsaved)
	s.saver.Wait()
}

// Close stops raft, waits for all the store started and saves what was in force.
func (s *Store) Close() error {
	s.closing.Do(func() {
		s.mu.Lock()
		s.ended = true
		s.mu.Unlock()
		s.stop()
		// Wait for the goroutines that use raft before it is shut down: raft completes no
		// future afterwards.
		s.work.Wait()
		s.err = s.group.shutdown()
		s.endLoops()
		s.probe.wait()
		s.err = errors.Join(s.err, s.group.closeStores())
		if s.err != nil {
			s.err = fmt.Errorf("close the log: %w", s.err)
		}
	})
	return s.err
}

// Fresh reports whether the store held no raft state when it was opened.
func (s *Store) Fresh() bool { return s.fresh }

// Table returns the newest applied table, never nil.
func (s *Store) Table() *ring.Table { return s.table.Load() }

// Policies returns the policies in force, never nil.
func (s *Store) Policies() *policy.Snapshot { return s.force.Load().Snapshot }

// Documents returns the documents in force, sorted by domain, and the policies that they
// were compiled to.
func (s *Store) Documents() ([]*Document, *policy.Snapshot) {
	f := s.force.Load()
	docs := make([]*Document, len(f.Docs))
	for i, d := range f.Docs {
		docs[i] = &Document{Domain: d.Domain, Text: string(d.Text), File: d.File, Version: d.Version}
		docs[i].LimitHistory, docs[i].LimitBirths = string(d.LimitHistory), string(d.LimitBirths)
		if made, err := f.State.Domain(d.Domain).At(d.Version); err == nil && made != nil {
			docs[i].Actor, docs[i].Reason, docs[i].Time = made.Actor, made.Reason, made.Time
		}
	}
	return docs, f.Snapshot
}

// Records returns the clients and lists that this node decides by; nil has none.
func (s *Store) Records() *records.Table { return s.State().Records }

// Quarantined returns the documents that this node cannot put in force, sorted by domain.
func (s *Store) Quarantined() []Quarantined { return s.force.Load().Quarantined }

// State returns what the log has made so far, as this node has applied it. After a restart that is
// the last-good bundle, until the log has caught up with it.
func (s *Store) State() *state.State { return s.force.Load().Newest(s.applied.Load()) }

// Settled reports whether the newest policies that were applied are in force, or have
// failed to compile.
func (s *Store) Settled() bool {
	st := s.applied.Load()
	if st.InlineHash != state.InlineUnpinned && s.force.Load().State.InlineHash != st.InlineHash && st.Version == 0 {
		return false
	}
	return s.triedVersion() >= st.Version && s.namingInForce()
}

// ClusterID returns the cluster's id, empty before the first entry was applied here,
// now or by an earlier process of the data directory.
func (s *Store) ClusterID() string {
	if id := s.applied.Load().Identity.Cluster; id != "" || s.cfg.Dir == nil {
		return id
	}
	return s.cfg.Dir.ClusterID()
}

// ClusterName is ClusterID for the name that the cluster has among its nodes. A recovery changes the name, and
// keeps the id.
func (s *Store) ClusterName() string {
	if name := s.applied.Load().Identity.Name(); name != "" || s.cfg.Dir == nil {
		return name
	}
	return s.cfg.Dir.ClusterName()
}

// A Status describes the state of a store.
type Status struct {
	State         string // of raft: follower, candidate, leader or shutdown
	Term          uint64
	Commit        uint64               // newest index known to be committed
	Applied       uint64               // newest index applied
	Last          uint64               // newest index in the log
	Leader        string               // id, empty when none is known
	PolicyVersion bucket.PolicyVersion // in force
	Quarantined   uint64               // entries whose application panicked and was skipped
	Contact       time.Duration        // since the leader was heard, 0 at the leader; negative if it never was
	Disk          error                // why the disk takes no write: no change is made here, and another voter has to lead
	Err           error                // the store cannot go on: its log is damaged or of another cluster
}

// Status returns the current status of the store.
func (s *Store) Status() Status {
	id, _ := s.Leader()
	r := s.group.raft
	st := Status{
		State: stateNames[r.State()], Term: r.CurrentTerm(), Commit: r.CommitIndex(), Applied: r.AppliedIndex(), Last: r.LastIndex(),
		Leader: id, PolicyVersion: s.Policies().Version, Quarantined: s.quarantined.Load(), Disk: s.diskError(), Err: s.damage(),
	}
	switch last := r.LastContact(); {
	case r.State() == raft.Leader:
	case last.IsZero():
		st.Contact = -1
	default:
		st.Contact = time.Since(last)
	}
	if e := s.foreign.Load(); e != nil {
		st.Err = *e
	}
	return st
}

var stateNames = map[raft.RaftState]string{raft.Follower: "follower", raft.Candidate: "candidate", raft.Leader: "leader", raft.Shutdown: "shutdown"}

// await waits until done returns true. It calls done again whenever the store's state changes.
func (s *Store) await(ctx context.Context, done func() bool) error {
	for {
		news := s.news.Next()
		if done() {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ctx.Done():
			return ErrClosed
		}
	}
}
