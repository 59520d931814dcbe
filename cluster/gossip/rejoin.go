package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weir-io/weir/internal/base/condition"
)

// memberlist drops a dead member permanently, so the two sides of a network partition never
// reconnect by themselves. Missing seeds are therefore retried for ever, and lost members within
// the bounds below.
const (
	rejoinEvery  = 5 * time.Second
	rejoinAlone  = 500 * time.Millisecond
	rejoinAtOnce = 16              // joins under way
	forgetKnown  = 24 * time.Hour  // a lost member; seeds are never forgotten
	maxKnown     = 64              // lost members; the longest lost go first
	logFirst     = 5 * time.Second // without any other node: seeds may start a little later
	logRepeat    = time.Minute     // between two lines that say the same
)

// lastKnown is where a node was last.
type lastKnown struct {
	addr    string
	lost    time.Time // zero while it lives
	removed time.Time // when an operator removed it; zero if none did since it was heard last
	// memberAddr is where it was last heard with a cluster. A fresh node of the same id may belong to another.
	memberAddr string
}

// noticeTime is more than gossip needs to notice that a node is gone. A node that is lost later than
// that after its removal has lived on.
const noticeTime = time.Minute

// Forget ends the search for a node that an operator has removed, until it is heard again. If its
// address is a seed, that is still tried, but no failure is logged.
func (g *Gossip) Forget(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if k, ok := g.known[id]; ok {
		k.removed = time.Now()
		g.known[id] = k
		g.log.Info("removed node is not searched for any more", "peer", id)
	}
}

// wasRemoved reports whether all nodes that were last seen at an address are removed, and there is one.
func (g *Gossip) wasRemoved(addr string) (removed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, k := range g.known {
		if k.addr == addr && k.removed.IsZero() {
			return false
		}
		removed = removed || k.addr == addr
	}
	return removed
}

// loseLocked notes that a node is called dead. g.mu must be held.
func (g *Gossip) loseLocked(h heard) {
	for _, other := range g.seen {
		if other.ID == h.ID {
			return
		}
	}
	now := time.Now()
	last := lastKnown{addr: h.addr, lost: now, memberAddr: g.known[h.ID].memberAddr}
	if removed := g.known[h.ID].removed; now.Sub(removed) < noticeTime {
		last.removed = removed
	}
	g.known[h.ID] = last
	oldest, lost := "", 0
	for id, k := range g.known {
		switch {
		case k.lost.IsZero():
			continue
		case now.Sub(k.lost) > forgetKnown:
			delete(g.known, id)
			continue
		case oldest == "" || k.lost.Before(g.known[oldest].lost):
			oldest = id
		}
		lost++
	}
	if lost > maxKnown {
		delete(g.known, oldest)
	}
}

// rejoinAll joins what is missing, more often while this node is alone.
func (g *Gossip) rejoinAll() {
	said := time.Now().Add(logFirst - logRepeat)
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.alone:
			if g.isAlone() {
				next.Reset(rejoinAlone)
			}
			continue
		case <-next.C:
		}
		if err := g.rejoin(); err != nil && g.isAlone() && time.Since(said) > logRepeat {
			said = time.Now()
			if first := errors.Unwrap(err); first != nil {
				err = first // memberlist's list of one error takes several lines
			}
			g.log.Warn("no other node responds: the addresses of --join and of lost members are retried", "join", g.cfg.Join, "err", err,
				condition.Every(logRepeat), condition.Alert("NodeDown"))
		}
		if !g.searched.Swap(true) {
			g.cfg.Changed()
		}
		next.Reset(g.pace())
	}
}

// Searched reports whether every seed was tried once. Until then the nodes that are alive may be
// those of a cluster that has dialled this node by mistake. It is also false for up to 5 s after a live node has
// entered a cluster that no seed has named yet.
func (g *Gossip) Searched() bool { return g.searched.Load() && !g.inDoubt() }

// SeedsMayBeForeign reports whether the seeds are yet to be tried, or led to another cluster and to no node
// of this one. Nodes of another cluster that call here by themselves do not count.
func (g *Gossip) SeedsMayBeForeign() bool {
	return !g.searched.Load() || g.misled.Load() && g.Stranded() != nil
}

// Misled returns an error if seeds lead to another cluster and none leads to this node's. Members
// of its cluster may have found the node all the same.
func (g *Gossip) Misled() error {
	if !g.misled.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return fmt.Errorf("no address of --join leads to this node's cluster: %w", g.foreignErr)
}

func (g *Gossip) isSeed(addr string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.seeds[addr]
}

// seesSeed reports whether a live node has the address of a seed.
func (g *Gossip) seesSeed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.seen {
		if g.seeds[h.addr] {
			return true
		}
	}
	return false
}

func (g *Gossip) pace() time.Duration {
	if g.isAlone() || g.choosing() {
		return rejoinAlone
	}
	if g.cfg.Self.Stateless {
		return surveyEvery
	}
	return rejoinEvery
}

func (g *Gossip) isAlone() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.seen) == 0
}

// rejoin joins each missing node once. It returns the first error of a join, or else that of a seed
// that cannot be resolved. A stateless node has those errors in its survey instead.
func (g *Gossip) rejoin() error {
	if g.hasLeft() {
		return nil
	}
	if g.cfg.Self.Stateless {
		g.probeAll()
		return nil
	}
	addrs, err := g.absent()
	var foreign, own atomic.Bool // where seeds have led
	defer func() { g.misled.Store(foreign.Load() && !own.Load() && !g.seesSeed()) }()
	var joins errgroup.Group
	joins.SetLimit(rejoinAtOnce)
	for _, addr := range addrs {
		joins.Go(func() error { // a join has a timeout, and ends at once when the node is closed
			if g.ctx.Err() != nil {
				return nil
			}
			err := g.join(addr)
			switch {
			case !g.isSeed(addr):
			case err == nil:
				own.Store(true)
			case strings.Contains(err.Error(), errForeign.Error()): // memberlist keeps only the text
				foreign.Store(true)
			}
			if g.wasRemoved(addr) {
				return nil
			}
			return err
		})
	}
	return cmp.Or(joins.Wait(), err)
}

// join exchanges lists with the node at an address.
func (g *Gossip) join(addr string) error {
	if !g.choosing() || !g.isSeed(addr) || g.isOwn(addr) {
		_, err := g.list.Join([]string{addr})
		return err
	}
	direct, node, err := g.askSeed(addr)
	if direct == "" {
		return err
	}
	_, err = g.list.Join([]string{direct})
	dialFailed := err != nil && strings.Contains(err.Error(), "dial tcp") // memberlist keeps only the text
	if dialFailed && g.cfg.CannotDial != nil {
		g.cfg.CannotDial(node)
	}
	return err
}

// absent returns the gossip addresses of seeds and last known members that are not
// alive, and of all other seeds while this node chooses its cluster. It also returns an error if a seed cannot be resolved.
func (g *Gossip) absent() ([]string, error) {
	g.mu.Lock()
	there := map[string]bool{g.own: true}
	for _, h := range g.seen {
		there[h.addr] = true
	}
	missing := make(map[string]bool)
	for id, k := range g.known {
		if !k.lost.IsZero() && k.removed.IsZero() && time.Since(k.lost) <= forgetKnown && id != g.self.ID && !there[k.addr] {
			missing[k.addr] = true
		}
	}
	g.mu.Unlock()
	var failed error
	choosing, others := g.choosing(), false
	seeds := make(map[string]bool)
	for _, seed := range g.cfg.Join {
		addrs, err := g.lookup(seed)
		if err != nil {
			failed = err
		}
		for _, addr := range addrs {
			seeds[addr] = true
			others = others || !g.isOwn(addr)
			if !there[addr] || (choosing && addr != g.own) {
				missing[addr] = true
			}
		}
	}
	g.mu.Lock()
	g.seeds = seeds
	maps.DeleteFunc(g.downSeeds, func(addr string, _ bool) bool { return !seeds[addr] })
	g.seedless = len(g.cfg.Join) == 0 || (failed == nil && len(seeds) > 0 && !others)
	g.mu.Unlock()
	return slices.Sorted(maps.Keys(missing)), failed
}
