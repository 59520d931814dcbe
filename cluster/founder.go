package cluster

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/cluster/internal/bootstrap"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/membership/lineage"
)

// askTimeout bounds one request for admission.
const askTimeout = 2 * time.Second

type founderConfig struct {
	bootstrap.Config
	Founder Founder
	Alive   func() []nodeinfo.Info
	// Uncertified reports whether a live node is left out, since it has not shown its certificate. nil = none is.
	Uncertified func(nodeinfo.Info) bool
	// Searched reports whether every seed was tried once.
	Searched func() bool
	// Clusters is [gossip.Gossip.Clusters]. nil = there are none.
	Clusters func() (awaited string, uninvited []string)
	Update   func(func(self *nodeinfo.Info))
	// Ask asks a member of a cluster to let this node join. It returns once the leader has.
	Ask func(ctx context.Context, member string) error
	// Changed returns a channel that is closed at the next change of what Alive returns.
	Changed func() <-chan struct{}
	Logger  *slog.Logger // nil = discard
	// Stateless is set if the node starts over by itself when its cluster is gone.
	Stateless bool
}

// A founder gets this node into a log: it steps a [bootstrap.Machine] and carries out its
// effects.
type founder struct {
	cfg   founderConfig
	log   *slog.Logger
	began time.Time

	mu     sync.Mutex
	waits  string // guarded by mu; for what
	chosen string // guarded by mu; see [bootstrap.Effects.Chosen]
	pinned string // guarded by mu; see [bootstrap.View.Pinned]
}

func newFounder(cfg founderConfig) *founder {
	f := &founder{cfg: cfg, log: cfg.Logger, began: time.Now(), waits: "the node is starting"}
	if f.log == nil {
		f.log = slog.New(slog.DiscardHandler)
	}
	return f
}

// missing says what run waits for, empty once it returned with the node in a log.
func (f *founder) missing() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.waits
}

// wait notes what run waits for, and logs it if it is new.
func (f *founder) wait(e bootstrap.Effects) {
	switch {
	case e.Waits == "" || e.Waits == f.missing():
	case e.Misconfigured:
		f.log.Warn("this node joins no cluster", "reason", e.Waits,
			condition.While(func() bool { return f.missing() == e.Waits }), condition.Alert("NotReady"))
	default:
		f.log.Debug("no cluster yet", "waits_for", e.Waits)
	}
	f.setWaits(e.Waits)
}

func (f *founder) setWaits(waits string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waits = waits
}

// run returns once the node is in a log that names its cluster, or ctx ends.
func (f *founder) run(ctx context.Context) {
	m := bootstrap.New(f.cfg.Config, !f.cfg.Founder.Fresh(), f.cfg.Founder.ClusterID())
	again := time.NewTimer(0)
	defer again.Stop()
	for ctx.Err() == nil {
		news := f.cfg.Changed()
		e := f.step(m)
		if e.Tell.Awaits != "" {
			f.cfg.Founder.Await(e.Tell.Awaits)
		}
		f.cfg.Update(func(self *nodeinfo.Info) {
			self.Expect, self.Awaits = f.cfg.Expect, e.Tell.Awaits
			if self.Awaits != "" {
				self.Expect = 0 // so nodes of v0.7.0 do not count this one as a founder either
			}
			self.Fresh, self.ClusterID, self.Founders, self.Round = e.Tell.Fresh, e.Tell.ClusterID, e.Tell.Founders, e.Tell.Round
		})
		f.wait(e)
		switch {
		case e.Done:
			f.log.Info("this node belongs to a cluster", "cluster", e.Tell.ClusterID)
			return
		case e.Bootstrap != nil:
			f.bootstrap(m, e)
			continue
		case e.Ask != "":
			f.ask(ctx, m, e.Ask)
			continue
		}
		again.Reset(e.Again - f.now())
		select {
		case <-ctx.Done():
		case <-news:
		case <-again.C:
		}
	}
}

// step steps the machine with what the node sees now.
func (f *founder) step(m *bootstrap.Machine) bootstrap.Effects {
	searched := f.cfg.Searched() // before Alive, which then has what the search found
	alive := f.cfg.Alive()
	v := bootstrap.View{ClusterID: f.cfg.Founder.ClusterID(), Searching: !searched}
	if f.cfg.Clusters != nil {
		v.SeedAwaits, v.Uninvited = f.cfg.Clusters()
	}
	var uncertified []string
	for _, n := range alive {
		if f.cfg.Uncertified != nil && f.cfg.Uncertified(n) {
			uncertified = append(uncertified, n.ID)
		} else {
			v.Nodes = append(v.Nodes, n)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	v.Pinned = f.pinned
	e := m.Step(f.now(), v)
	f.chosen = e.Chosen
	if f.cfg.Stateless && f.cfg.Awaits != "" && e.Waits != "" && e.Chosen == "" { // the machine's advice is for nodes with disks
		e.Misconfigured, e.Waits = false, "it waits for a member of cluster "+f.cfg.Awaits+" to respond"
	}
	if e.Waits != "" && len(uncertified) > 0 {
		e.Waits += "; heard by gossip, but not reached with a valid certificate: " + strings.Join(uncertified, ", ")
	}
	return e
}

// pin reports whether a cluster may write to the log of this node. Only the chosen one may, and once
// it was let, no other one is chosen but the same cluster after a recovery. cluster is not empty.
func (f *founder) pin(cluster string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if cluster == f.chosen && (f.pinned == "" || lineage.Supersedes(cluster, f.pinned)) {
		f.pinned = cluster
	}
	return cluster == f.pinned
}

func (f *founder) now() time.Duration { return time.Since(f.began) }

// bootstrap starts a log. If raft of another founder was faster, there is one already.
func (f *founder) bootstrap(m *bootstrap.Machine, e bootstrap.Effects) {
	err := f.cfg.Founder.Bootstrap(e.Bootstrap)
	switch {
	case errors.Is(err, raft.ErrCantBootstrap):
		err = nil
	case err != nil:
		f.log.Warn("new cluster not started", "err", err, condition.Repeats)
	default:
		f.log.Info("starting a new cluster: its voters elect a leader", "voters", len(e.Bootstrap))
	}
	m.Bootstrapped(f.now(), err)
}

func (f *founder) ask(ctx context.Context, m *bootstrap.Machine, member string) {
	call, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err := f.cfg.Ask(call, member)
	if err == nil {
		f.log.Info("the leader added this node to raft", "asked", member)
	}
	m.Asked(f.now(), member, err)
}
