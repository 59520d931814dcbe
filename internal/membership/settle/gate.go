package settle

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Sight is what a node sees at one moment.
type Sight struct {
	At      time.Time
	Answers error // why the node answers no checks, nil if it does
	Ready   error // why it is not ready, nil if it is
	Members *weirv1.ListMembersResponse
	Table   *weirv1.GetTableResponse
	// OthersServe says that another member answers this node, and is not held by its own gate.
	OthersServe bool
	// OthersWait says that this node hears other nodes, and that each of them waits to rejoin without a leader.
	OthersWait bool
}

// A Gate holds a node that has just started out of service, so that whoever restarts nodes one at a time waits for
// it. It opens once and stays open: later moves of partitions take no node out of service. It opens if
//
//   - nothing has been pending for [Calm]; or
//   - no other member serves, so that a cluster that cannot settle still answers; or
//   - the node has crashed, and answers by its last table for lack of a leader; or
//   - the node was stopped in order and has no leader, and the same is true of all other nodes that it hears.
//
// In any other case, a node without a leader stays held after an orderly stop. Otherwise the next node would be
// restarted with whatever keeps this one from its leader.
//
// The zero Gate has not been asked yet.
type Gate struct {
	mu    sync.Mutex // guards all fields
	asked bool
	open  bool
	calm  time.Time // since when nothing is pending at epoch; zero if something is
	epoch uint64
}

// Open reports whether the gate has opened.
func (g *Gate) Open() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.open
}

// Holds reports whether the gate has been asked, and has not opened.
func (g *Gate) Holds() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.asked && !g.open
}

// Ask returns nil if the gate is open after a sight, and otherwise what it waits for.
func (g *Gate) Ask(s Sight) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open {
		return nil
	}
	err := g.waitsFor(s)
	g.asked, g.open = true, err == nil
	return err
}

// waitsFor needs mu held.
func (g *Gate) waitsFor(s Sight) error {
	pending := Pending(s.Members, s.Table, 0)
	if len(pending) > 0 || s.Ready != nil {
		g.calm = time.Time{}
	} else if g.calm.IsZero() || g.epoch != s.Table.GetEpoch() {
		g.calm, g.epoch = s.At, s.Table.GetEpoch()
	}
	switch {
	case s.Answers != nil:
		return s.Answers
	case s.Members.GetLeader() == "" && s.Ready != nil && (!left(s.Members) || s.OthersWait):
		return nil
	case s.Ready != nil:
		return s.Ready
	case !s.OthersServe:
		return nil
	case len(pending) > 0:
		return fmt.Errorf("partitions have not settled: %s", strings.Join(pending, "; "))
	case s.At.Sub(g.calm) < Calm:
		return errors.New("partitions have only just settled: ask again in a second")
	}
	return nil
}

// left reports whether the asked node's table has that node as leaving, or does not list it.
func left(list *weirv1.ListMembersResponse) bool {
	return !slices.ContainsFunc(list.GetMembers(), func(m *weirv1.Member) bool {
		return m.GetNodeId() == list.GetNodeId() && m.GetState() != weirv1.Member_STATE_LEAVING
	})
}

// waitsToRejoin reports whether the asked node has left its table, and knows no leader that could add it again.
func waitsToRejoin(list *weirv1.ListMembersResponse) bool {
	return list.GetLeader() == "" && left(list)
}
