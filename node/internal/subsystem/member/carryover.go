package member

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// enteredPoll is how often a node with counts of a previous cluster looks whether it has entered the next one.
const enteredPoll = 10 * time.Millisecond

// A Carryover is what a stateless node takes from one Member to the next. It plays the part of a data directory. The zero
// Carryover is empty.
type Carryover struct {
	// previous is nil once the next Member has entered a cluster.
	previous atomic.Pointer[previousCluster]
	// unsent has the hits that no owner has acknowledged, from unsentSince on.
	unsent      []byte
	unsentSince int64
}

// A previousCluster is what a node knows of the cluster that it has left.
type previousCluster struct {
	state  *state.State
	copies []recovery.Copy
	// lost has an empty copy of each partition that no survivor holds. These let a new cluster begin exact.
	lost []recovery.Copy
}

// Clear drops everything. No Member may run.
func (c *Carryover) Clear() {
	c.previous.Store(nil)
	c.unsent = nil
}

// Fill takes what a closed Member knows. If that has not been in a cluster, the earlier cluster stays.
func (c *Carryover) Fill(m *Member) {
	copies := m.Cluster.Copies()
	c.unsentSince, _ = copies.Unsent()
	var err error
	if c.unsent, err = copies.Bequeath(); err != nil {
		m.cfg.Log.Warn("the hits that no owner has counted are lost", "err", err, condition.Event)
	}
	st := m.Store.State()
	if st.Table.Find(m.Self.ID) < 0 {
		return
	}
	previous, now := &previousCluster{state: st, copies: copies.Spares()}, m.cfg.Clock.Now()
	survives := func(place int16) bool { return place != ring.None && m.Cluster.IsSurvivor(st.Table.Members[place].ID) }
	for p, row := range st.Table.Rows {
		if stamp, held := copies.Held(p); held {
			previous.copies = append(previous.copies, recovery.NewCopy(stamp, slices.Concat(m.Buckets.Export(now, p)...)))
		} else if !survives(row.Owner) && !survives(row.Replica) {
			previous.lost = append(previous.lost, recovery.NewCopy(recovery.Stamp{Partition: p, AsOf: now}, nil))
		}
	}
	c.previous.Store(previous)
}

// state is [policystore.Config.Previous].
func (c *Carryover) state() *state.State {
	if previous := c.previous.Load(); previous != nil {
		return previous.state
	}
	return nil
}

// loadCarryover gives the unsent hits to a cluster that has not started, and makes it wait for the copies.
func (m *Member) loadCarryover() {
	c, copies := m.cfg.Carryover, m.Cluster.Copies()
	if c.unsent != nil {
		if err := copies.Inherit(c.unsent, c.unsentSince, false); err != nil {
			m.cfg.Log.Warn("the hits that no owner has counted are lost", "err", err, condition.Event)
		}
	}
	if c.previous.Load() != nil {
		copies.Await()
	}
}

// offerCarryover waits until the node has entered a cluster, and offers its copies to the owners there. Under another
// secret, keys have other buckets, so the copies are dropped.
func (m *Member) offerCarryover(ctx context.Context) {
	previous := m.cfg.Carryover.previous.Load()
	if previous == nil {
		return
	}
	for !m.Store.State().Founded() {
		if await.Sleep(ctx, enteredPoll) != nil {
			return
		}
	}
	var copies []recovery.Copy
	switch {
	case m.Store.Refounded():
		copies = slices.Concat(previous.copies, previous.lost)
	case m.Store.State().Identity.Secret == previous.state.Identity.Secret:
		copies = previous.copies
	}
	m.Cluster.Copies().Loaded(copies)
	m.cfg.Carryover.previous.Store(nil)
}
