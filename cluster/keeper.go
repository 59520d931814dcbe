package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/lead"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/ring"
)

const (
	lookEvery     = time.Second     // between two looks, even if nothing was reported
	serverTimeout = 2 * time.Second // for one change of raft's configuration
	logRepeat     = time.Minute     // between two log lines that say the same
)

var (
	errNotLeading = errors.New("this node does not lead")
	errLeads      = errors.New("the leader keeps its vote until another node leads")
)

type keeperConfig struct {
	Self      ring.Member // State unused
	Durable   bool
	Voters    int // 1, 3 or 5
	Log       Log
	Quorum    Quorum
	Proposer  Proposer
	ClusterID func() string
	Alive     func() []nodeinfo.Info
	Peer      func(event.Process) peer.State
	// PolicyVersion is the one this node has applied.
	PolicyVersion func() bucket.PolicyVersion
	Roster        Roster       // nil = no member is replaced
	Logger        *slog.Logger // nil = discard
}

// A keeper keeps raft's configuration in step with the nodes that are alive, as package lead
// plans it, and tells the control plane which processes may be members of the table. It is idle at
// a node that does not lead.
type keeper struct {
	cfg   keeperConfig
	log   *slog.Logger
	began time.Time
	news  chan struct{} // room for one

	// candidates are the processes that may be members now, for the control plane.
	candidates atomic.Pointer[core.Candidates]

	// planning holds a token while voters are counted and changed.
	planning chan struct{}

	mu      sync.Mutex
	removed map[string]bool // guarded by mu: ids that an operator gave up, until they answer again or are forgotten

	// Only run uses the remaining fields. They are reset with every term in which this node leads.
	leads   bool
	servers lead.Servers
	members lead.Members
	said    map[string]time.Time // what was logged, and when
}

func newKeeper(cfg keeperConfig) *keeper {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	k := &keeper{cfg: cfg, log: cfg.Logger, began: time.Now(), news: make(chan struct{}, 1), planning: make(chan struct{}, 1), removed: map[string]bool{}}
	k.forget()
	return k
}

// wake makes run look again: a node was seen or lost, answers or not, or the leader or the table
// changed. It never blocks.
func (k *keeper) wake() { broadcast.Notify(k.news) }

// run keeps the configuration while this node leads, until ctx ends.
func (k *keeper) run(ctx context.Context) {
	next := time.NewTimer(lookEvery)
	defer next.Stop()
	for {
		wait := lookEvery
		if k.cfg.Log.Leading() {
			wait = k.look(ctx)
		} else if k.leads {
			k.forget()
		}
		next.Reset(wait)
		select {
		case <-ctx.Done():
			return
		case <-k.news:
		case <-next.C:
		}
	}
}

// forget drops what was seen: how long a node has been gone is counted anew in every term.
func (k *keeper) forget() {
	k.leads = false
	k.servers = lead.Servers{Voters: k.cfg.Voters, Durable: k.cfg.Durable}
	k.members = lead.Members{}
	k.candidates.Store(&core.Candidates{})
	k.said = make(map[string]time.Time)
}

// view returns what the leader sees now.
func (k *keeper) view() (*lead.View, error) {
	servers, err := k.cfg.Quorum.Servers()
	if err != nil {
		return nil, fmt.Errorf("read raft's configuration: %w", err)
	}
	v := &lead.View{Self: k.cfg.Self.ID, Servers: servers, Table: k.cfg.Log.Table(), PolicyVersion: k.cfg.PolicyVersion()}
	cluster := k.cfg.ClusterID()
	self := lead.Node{Info: nodeinfo.Info{Member: k.cfg.Self, Durable: k.cfg.Durable, ClusterID: cluster}, Agrees: true, Answers: true}
	alone := true // gossip does not report this node yet
	for _, n := range k.cfg.Alive() {
		switch {
		case n.ID == self.ID:
			self.Stateless = n.Stateless
			v.Nodes = append(v.Nodes, self)
			alone = false
		case cluster != "" && n.ClusterID == cluster:
			s := k.cfg.Peer(n.Process())
			if !s.Answers && k.isRemoved(n.ID) {
				continue // gossip has not noticed yet that it is gone
			}
			v.Nodes = append(v.Nodes, lead.Node{Info: n, Agrees: s.Agrees, Answers: s.Answers, Epoch: s.Epoch, PolicyVersion: s.PolicyVersion})
		default:
			v.Others++
		}
	}
	if alone {
		v.Nodes = []lead.Node{self}
	}
	return v, nil
}

// look updates raft's configuration and the candidates for membership. It returns the time until
// the next call is due.
func (k *keeper) look(ctx context.Context) time.Duration {
	k.planning <- struct{}{} // resign has deadlines
	defer func() { <-k.planning }()
	k.leads = true
	now := time.Since(k.began)
	v, err := k.view()
	if err != nil {
		k.complain(err)
		return lookEvery
	}
	for _, id := range k.givenUp(v) {
		k.members.GiveUp(now, id)
	}
	k.keepServers(ctx, now, v)
	list, gone, ready, wait := k.members.Next(now, v)
	gone = append(gone, k.dropReplaced(ctx, v)...)
	if ready {
		k.candidates.Store(&core.Candidates{List: list, Gone: gone, Absent: v.Absent()})
	}
	return wait
}

// replaced returns the ids of the nodes that new members have replaced.
func (k *keeper) replaced() []string {
	if k.cfg.Roster == nil {
		return nil
	}
	return k.cfg.Roster.Due()
}

// dropReplaced returns the replaced members that the table must drop, and takes those that it has dropped out of raft.
func (k *keeper) dropReplaced(ctx context.Context, v *lead.View) (gone []string) {
	for _, id := range k.replaced() {
		if place := v.Table.Find(id); place >= 0 {
			answers := slices.ContainsFunc(v.Nodes, func(n lead.Node) bool { return n.ID == id && n.Answers })
			if !answers && v.Table.Members[place].State == ring.Silent {
				gone = append(gone, id)
			}
			continue
		}
		server := slices.IndexFunc(v.Servers, func(s ring.Server) bool { return s.ID == id && !s.Voter })
		if server < 0 || slices.ContainsFunc(k.cfg.Alive(), func(n nodeinfo.Info) bool { return n.ID == id }) {
			continue
		}
		if err := k.change(ctx, lead.Change{Server: v.Servers[server], Remove: true, Why: "a new member has replaced it"}); err != nil {
			k.complain(err)
		}
	}
	return gone
}

// keepServers changes raft's configuration until it is as planned, and v.Servers with it. After a
// change that failed none is tried until the next look.
func (k *keeper) keepServers(ctx context.Context, now time.Duration, v *lead.View) {
	limit := 2*len(v.Nodes) + len(v.Servers) + 8 // there are fewer changes than that
	for range limit {
		change, ok := k.servers.Next(now, v)
		if !ok || ctx.Err() != nil {
			return
		}
		if change.Demote && change.Server.ID == v.Self {
			k.transferLead(ctx)
			return
		}
		err := k.change(ctx, change)
		if err == nil {
			v.Servers, err = k.cfg.Quorum.Servers()
		}
		if err != nil {
			k.complain(err)
			return
		}
	}
}

// transferLead makes another voter the leader, which can then take this node's vote.
func (k *keeper) transferLead(ctx context.Context) {
	call, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	if err := k.cfg.Proposer.TransferLead(call); err != nil {
		k.complain(fmt.Errorf("give up the vote of this node, which is being drained: %w", err))
	}
}

// change makes one change of raft's configuration.
func (k *keeper) change(ctx context.Context, c lead.Change) error {
	call, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	if c.Remove {
		if err := k.cfg.Quorum.RemoveServer(call, c.Server.ID); err != nil {
			return fmt.Errorf("remove server %s from raft (%s): %w", c.Server.ID, c.Why, err)
		}
		k.log.Info("server removed from raft", "peer", c.Server.ID, "reason", c.Why)
		return nil
	}
	if c.Demote {
		if err := k.cfg.Quorum.DemoteServer(call, c.Server.ID); err != nil {
			return fmt.Errorf("take the vote of server %s (%s): %w", c.Server.ID, c.Why, err)
		}
		k.log.Info("raft server is no longer a voter", "peer", c.Server.ID, "reason", c.Why)
		return nil
	}
	if err := k.cfg.Quorum.AddServer(call, c.Server); err != nil {
		return fmt.Errorf("add server %s to raft (%s): %w", c.Server.ID, c.Why, err)
	}
	k.log.Info("server added to raft", "peer", c.Server.ID, "addr", c.Server.Addr, "voter", c.Server.Voter, "reason", c.Why)
	return nil
}

// join lets a node follow the log. Only the leader can. It may run beside run.
func (k *keeper) join(ctx context.Context, id, addr string) error {
	if !k.cfg.Log.Leading() {
		return fmt.Errorf("let %s join: %w", id, errNotLeading)
	}
	v, err := k.view()
	if err != nil {
		return fmt.Errorf("let %s join: %w", id, err)
	}
	change, ok, err := lead.Join(v, id, addr)
	if err != nil || !ok {
		return err
	}
	if err := k.change(ctx, change); err != nil {
		return err
	}
	k.wake()
	return nil
}

// resign changes the voters so that a node can stop. It returns errLeads if this node would have to give
// up its own vote. Only the leader can. It may run beside run.
func (k *keeper) resign(ctx context.Context, id string) error {
	select {
	case k.planning <- struct{}{}:
		defer func() { <-k.planning }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		v, err := k.view()
		if err != nil {
			return err
		}
		change, ok := lead.Resign(v, id)
		switch {
		case !ok:
			return nil
		case change.Server.ID == v.Self:
			return errLeads
		}
		if err := k.change(ctx, change); err != nil {
			return err
		}
	}
}

func (k *keeper) isRemoved(id string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.removed[id]
}

// givenUp returns the members that an operator gave up, and forgets those that are none any more
// or that are alive.
func (k *keeper) givenUp(v *lead.View) (ids []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id := range k.removed {
		alive := slices.ContainsFunc(v.Nodes, func(n lead.Node) bool { return n.ID == id })
		known := slices.ContainsFunc(k.cfg.Alive(), func(n nodeinfo.Info) bool { return n.ID == id })
		if alive || !known && v.Table.Find(id) < 0 {
			delete(k.removed, id)
			continue
		}
		ids = append(ids, id)
	}
	return ids
}

// remove gives a node up, which must not be alive, and takes it out of raft's configuration. The
// table forgets it once its rows have new owners. Only the leader can. It may run beside run.
func (k *keeper) remove(ctx context.Context, id string) error {
	k.mu.Lock()
	k.removed[id] = true
	k.mu.Unlock()
	k.wake()
	servers, err := k.cfg.Quorum.Servers()
	if err != nil {
		return fmt.Errorf("remove %s: read raft's configuration: %w", id, err)
	}
	for _, s := range servers {
		if s.ID == id {
			return k.change(ctx, lead.Change{Server: s, Remove: true, Why: "removed by an operator"})
		}
	}
	return nil
}

// complain logs a recurring error at most once a minute.
func (k *keeper) complain(err error) {
	text := err.Error()
	if at, known := k.said[text]; known && time.Since(at) < logRepeat {
		return
	}
	if len(k.said) > 100 {
		clear(k.said)
	}
	k.said[text] = time.Now()
	k.log.Warn("the leader cannot update the cluster's membership", "err", err,
		condition.Every(logRepeat), condition.Alert("NoLeader"))
}
