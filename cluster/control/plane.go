package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

const (
	tickEvery      = 50 * time.Millisecond
	proposeTimeout = 5 * time.Second
	finishTime     = time.Second // for Finish, with two round trips; a lost chunk is sent once more in it
)

// Config configures a Plane.
type Config struct {
	Self      event.Process
	ClusterID func() string // empty before the node has joined one
	Store     *bucket.Store
	Overlay   *overlay.Overlay
	Clock     clock.Clock
	Timings   event.Timings
	// Raft, Alive, Observed and Candidates return the node's current state. They must not block or call the Plane.
	Raft       func() core.Leadership
	Alive      func() []event.Process
	Observed   func() core.Observed
	Candidates func() core.Candidates // called at the leader only
	// Propose puts a change into the log. It returns the epoch of the table after it once
	// that is applied here. Only the leader is asked.
	Propose func(ctx context.Context, c *ring.Change) (epoch ring.Epoch, err error)
	// Served is called when the process decides again for rows that it could not decide
	// for. It must not block, nor call the Plane.
	Served func()
	// Abstain is called with true when this node must stop leading and asking for votes, and with false when it may again.
	// It must not block, nor call the Plane. nil = the node never resigns.
	Abstain func(bool)
	// Sender returns a gRPC error if a call does not come from the node that it names. nil = every name is believed.
	Sender func(call context.Context, id string) error
	Logger *slog.Logger
}

// A Plane is the control plane of one process.
type Plane struct {
	cfg   Config
	log   *slog.Logger
	start time.Time

	mu     sync.Mutex
	core   *core.Node       // guarded by mu
	peers  map[string]*peer // guarded by mu, by id
	closed bool             // guarded by mu
	tracer tracer           // guarded by mu
	unsent unsent           // guarded by mu
	noRoom rate.Sometimes   // logs that a copy found no memory

	recall   *recovery.Machine // guarded by mu: core's
	jobs     chan struct{}     // wakes mergeCopies
	recalled recovery.Stats    // guarded by mu: what was logged of it
	unlogged int               // guarded by mu: partitions that have started cold since then

	published atomic.Pointer[core.Published] // stored under mu
	alone     atomic.Bool                    // stored by run

	suspension suspension // ticked by run

	refused atomic.Uint64 // streams of notes or frames that this node ended

	ctx  context.Context // of proposals and notes; ends when Close begins
	stop context.CancelFunc
	wg   sync.WaitGroup // run, proposals and peers; added to under mu while !closed
}

// New returns the control plane of a process that has applied no table. From now on the
// store decides nothing but for rows that a table gives to the process.
func New(cfg Config) (*Plane, error) {
	if err := cfg.Timings.Check(); err != nil {
		return nil, fmt.Errorf("timings of the cluster: %w", err)
	}
	p := &Plane{cfg: cfg, log: cfg.Logger, start: time.Now(), peers: map[string]*peer{}, noRoom: rate.Sometimes{Interval: time.Minute}}
	p.core = core.New(cfg.Self, cfg.Timings, replicated(cfg.Store), cfg.Overlay)
	p.recall, p.jobs = p.core.Recall(cfg.Store), make(chan struct{}, 1)
	p.recall.DeferJobs()
	p.published.Store(p.core.Published(event.Time{}))
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p, nil
}

// Start starts the goroutines that tick the machines and merge copies.
func (p *Plane) Start() {
	p.wg.Go(p.run)
	p.wg.Go(p.mergeCopies)
}

// Finish prepares the end of the process. It sends the owners all hits that were admitted on rights, and
// accepts no further hand-over. It waits, for finishTime at most, until the hits are counted and the rows
// that it has accepted are its own. It logs what is left then. It sends nothing if ctx has ended.
func (p *Plane) Finish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finishTime+2*p.RoundTrip())
	defer cancel()
	if ctx.Err() == nil {
		p.step(core.Stopping{})
	}
	for {
		p.mu.Lock()
		unsent, expected := p.core.Heal().Unsent(), p.core.Rows().Expected()
		p.mu.Unlock()
		if unsent == 0 && expected == 0 {
			return
		}
		select {
		case <-clock.Beat(tickEvery):
		case <-ctx.Done():
			p.logUnfinished(unsent, expected)
			return
		}
	}
}

// logUnfinished tells operators of the buckets and rows that Finish has waited for in vain.
func (p *Plane) logUnfinished(unsent, expected int) {
	if unsent > 0 {
		p.log.Warn("no owner has counted the hits that were admitted on this node's share: "+
			"they are lost unless it starts again with its local copy", "buckets", unsent, condition.Event)
	}
	if expected > 0 {
		p.log.Warn("hand-overs to this node were not committed before it stopped: a snapshot may lack their last hits", "partitions", expected,
			condition.Event)
	}
}

// Close stops all that the Plane started and waits for it.
func (p *Plane) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.stop()
	p.wg.Wait()
}

func (p *Plane) run() {
	for {
		p.suspension.tick(time.Since(p.start))
		now := core.Tick{Alive: p.cfg.Alive(), Raft: p.cfg.Raft(), Observed: p.cfg.Observed()}
		if now.Raft.Leading {
			now.Candidates = p.cfg.Candidates()
		}
		p.alone.Store(now.Raft.Alone())
		p.step(now)
		select {
		case <-clock.Beat(tickEvery):
		case <-p.ctx.Done():
			return
		}
	}
}

// Now reads the clocks of the process.
func (p *Plane) Now() event.Time {
	now := time.Now()
	return event.Time{Mono: int64(now.Sub(p.start)), Wall: clock.Wall(now), Now: p.cfg.Clock.Now()}
}

// Tenure returns the tenure in which this process may decide for rows that a table says it owns, 0 if it may not.
// A decision counts only if the tenure is the same before it and before its answer leaves.
func (p *Plane) Tenure() lease.Tenure {
	if protocolOff {
		return 1
	}
	published, now := p.published.Load(), time.Now()
	if !published.Lease.Good(event.Time{Mono: int64(now.Sub(p.start)), Wall: clock.Wall(now)}, &p.cfg.Timings) {
		return 0
	}
	return published.Tenure
}

// Moment fills in what the control plane knows of a moment: the time, and on what this process may
// decide. The time is read last, so a pause in between can only make leases and loans older.
func (p *Plane) Moment(m *route.Moment) {
	published := p.published.Load()
	m.Time, m.Tenure, m.RoundTrip = p.Now(), published.Tenure, published.RoundTrip
	m.Leased, m.Alone, m.Rights, m.Reach = published.Lease.Good(m.Time, &p.cfg.Timings), p.alone.Load(), published.Rights, published.Reach
}

// RoundTrip returns the measured round trip to the furthest peer. See [event.Timings.RoundTrip].
func (p *Plane) RoundTrip() time.Duration { return p.published.Load().RoundTrip }

// Began returns the zero of the process's monotonic time.
func (p *Plane) Began() time.Time { return p.start }

// Replicas returns how many copies this process has begun to get and are not complete, and how old the
// newest counts are that all replicas of its own partitions have.
func (p *Plane) Replicas() (filling int, lag time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	rows := p.core.Rows()
	return rows.Counts().Filling, rows.Lag(p.Now())
}

// Apply takes up what a table gives this process. All tables must come, in the order of the
// log. When it returns, charges of rows that the process gained are decided, and no others.
func (p *Plane) Apply(t *ring.Table) { p.step(core.Table{Table: t}) }

// Mark has this node, if it leads, mark a member as leaving or as one that stays.
func (p *Plane) Mark(id string, leaving bool) { p.step(core.Mark{ID: id, Leaving: leaving}) }

// step steps the machines and carries their effects out.
func (p *Plane) step(ev core.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := p.tracer.clock()
	now, stopped := p.Now(), p.core.Rows().Stopped()
	before := p.core.Rows().Stats()
	effects := p.core.Step(now, ev)
	next := p.core.Published(now)
	l, was := next.Lease, p.published.Swap(next).Lease
	for _, effect := range effects {
		switch e := effect.(type) {
		case core.Send:
			p.sendLocked(now, e.To, e.Message)
		case core.Propose:
			p.proposeLocked(e)
		case core.Judged:
			p.logStanding(e)
		case core.Resign:
			p.log.Warn("this node resigns as the leader: check its processor and its network", "reason", e.Reason, condition.Event)
			p.abstain(true)
		case core.Stand:
			p.abstain(false)
		}
	}
	p.tracer.note(began, p, l)
	p.logLosses(before, p.core.Rows().Stats())
	p.logRecalledLocked()
	p.watchUnsentLocked(now.Now)
	if p.recall.NextJob() != nil {
		broadcast.Notify(p.jobs)
	}
	if p.core.Rows().Stopped() < stopped || l.Good(now, &p.cfg.Timings) && !was.Good(now, &p.cfg.Timings) {
		p.cfg.Served()
	}
}

// sendLocked queues a message for a process. Without a boot, any process of that node gets it.
func (p *Plane) sendLocked(now event.Time, process event.Process, m core.Message) {
	if to := p.peers[process.ID]; to != nil && (process.Boot == 0 || process.Boot == to.process.Boot) {
		to.put(p.encodeLocked(now, m))
	}
}

func (p *Plane) abstain(on bool) {
	if p.cfg.Abstain != nil {
		p.cfg.Abstain(on)
	}
}

// logLosses notes the counts that a step has lost, and tells operators of those that it has left without a copy.
func (p *Plane) logLosses(before, after replication.Stats) {
	p.unlogged += int(after.Cold - before.Cold)
	if after.NoRoom > before.NoRoom {
		p.noRoom.Do(func() {
			p.log.Warn("this node has no memory for the copies of other nodes' partitions, so a crash of their owner loses counts: raise bucket_memory",
				condition.Every(time.Minute), condition.Alert("MemoryNearlyFull"))
		})
	}
}

// logStanding tells operators what the leader does about a member.
func (p *Plane) logStanding(j core.Judged) {
	log := p.log.With("peer", j.Member.ID)
	lasts := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return slices.Contains(p.core.Unfit(), j)
	}
	switch j.Standing {
	case core.Fit:
		log.Info("node may own partitions again")
	case core.Returned:
		log.Info("node renews its lease again: it gets partitions if it keeps doing so")
		if j.Rest > 0 {
			log.Warn("node gets no partitions for a while because it has lost them repeatedly: "+
				"check its processor and network, and restart it to end the wait", "rest", j.Rest, condition.While(lasts), condition.Alert("SlowNode"))
		}
	case core.ClockOff:
		log.Warn("node gets no further partitions because its clock is off: check its time service",
			condition.While(lasts), condition.Alert("ClockSkew"))
	case core.ClockWrong:
		log.Warn("node is drained because its clock is wrong: check its time service", condition.While(lasts), condition.Alert("ClockSkew"))
	case core.Gray:
		log.Warn("node is drained because it does not respond to checks in time: check its processor and network",
			condition.While(lasts), condition.Alert("SlowNode"))
	case core.Fenced:
		log.Warn("slow node has not handed its partitions over: its lease is not renewed", condition.While(lasts), condition.Alert("SlowNode"))
	}
}

// proposeLocked proposes a change in a new goroutine. mu is held.
func (p *Plane) proposeLocked(e core.Propose) {
	if p.closed {
		return
	}
	p.wg.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
		defer cancel()
		epoch, err := p.cfg.Propose(ctx, e.Change)
		if err != nil && !errors.Is(err, ring.ErrStaleMembers) && p.ctx.Err() == nil {
			p.log.Warn("change of the table not committed", "rows", len(e.Change.Rows), "members", len(e.Change.Members), "err", err,
				condition.Repeats, condition.Alert("NoLeader"))
		}
		if e.Plan {
			p.step(core.Committed{Epoch: epoch})
		}
	})
}

// receive takes a note of another process.
func (p *Plane) receive(from event.Process, m core.Message) {
	if _, asks := m.(*core.Confirm); asks {
		p.step(p.cfg.Raft()) // the answer must be the term of now
	}
	p.step(core.Received{From: from, Message: m})
}
