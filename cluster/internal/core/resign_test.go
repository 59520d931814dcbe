package core

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/ring"
)

// A term plays the other four members around the leader a.
type term struct {
	node *Node
	now  event.Time
	tick Tick
	// confirms is set if voter b confirms rounds.
	confirms bool
	// renews has the renewal that each member sends, by id.
	renews map[string]*Renew
	// reportOfB, if it is set, is what b says about its links.
	reportOfB *reach.Report
}

func newTerm() *term {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	c := &term{
		node: New(nodeA, event.Defaults(), store, overlay.New(store, 1<<20)), now: afterRenewal(0), confirms: true, renews: map[string]*Renew{},
		tick: Tick{Raft: Leadership{Term: 1, Leader: "a", Leading: true, Voters: []string{"a", "b", "c"}}},
	}
	var members []ring.Member
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		members = append(members, ring.Member{ID: id, Boot: 1, State: ring.Up})
		c.renews[id] = &Renew{Leased: true}
	}
	delete(c.renews, "a")
	c.tick.Candidates.List = members
	c.node.Step(c.now, Table{ring.Place(members)})
	return c
}

// until steps the node for at most a minute, and returns the whole seconds until it has an effect like want, or -1.
func until[Want Effect](c *term) int {
	found := false
	var step func(Event)
	step = func(ev Event) {
		for _, e := range c.node.Step(c.now, ev) {
			_, wanted := e.(Want)
			found = found || wanted
			send, _ := e.(Send)
			if confirm, asks := send.Message.(*Confirm); asks && c.confirms && send.To.ID == "b" {
				step(Received{nodeB, &Confirmed{Round: confirm.Round, Term: c.tick.Raft.Term}})
			}
		}
	}
	for passed := time.Duration(0); passed < time.Minute; passed += 100 * time.Millisecond {
		step(c.tick)
		for id, renew := range c.renews {
			step(Received{event.Process{ID: id, Boot: 1}, renew})
		}
		if c.reportOfB != nil {
			step(Received{nodeB, c.reportOfB})
		}
		c.now.Mono += int64(100 * time.Millisecond)
		if found {
			return int(passed / time.Second)
		}
	}
	return -1
}

func TestLeaderResigns(t *testing.T) {
	onlyB := func(c *term) { c.renews = map[string]*Renew{"b": {Leased: true}} }
	for _, tt := range []struct {
		name   string
		change func(*term)
		after  int
	}{
		{"all is well", func(*term) {}, -1},
		{"no voter confirms", func(c *term) { c.confirms = false }, 3},
		{"its first barrier hangs", func(c *term) { c.tick.Raft.Leading = false }, 3},
		{"it is the sole voter", func(c *term) { c.tick.Raft.Leading, c.tick.Raft.Voters = false, []string{"a"} }, -1},
		{"one member does not renew", func(c *term) { delete(c.renews, "e") }, -1},
		{"two members do not renew", func(c *term) { delete(c.renews, "d"); delete(c.renews, "e") }, 3},
		{"most members do not renew", onlyB, 3},
		{"gossip has lost them", func(c *term) { onlyB(c); c.tick.Candidates.Absent = []string{"c", "d", "e"} }, -1},
		{"b does not reach them either", func(c *term) { onlyB(c); c.reportOfB = &reach.Report{Silent: []string{"c", "d", "e"}} }, -1},
		{"it is gray", func(c *term) { c.renews["b"].Slow, c.renews["c"].Slow = []event.Process{nodeA}, []event.Process{nodeA} }, 3},
		{"a voter reports a broken link", func(c *term) { c.renews["b"].CutOff = []event.Process{nodeC} }, 10},
		{"a node without a vote does", func(c *term) { c.renews["d"].CutOff = []event.Process{nodeC} }, -1},
	} {
		c := newTerm()
		tt.change(c)
		if got := until[Resign](c); got != tt.after {
			t.Errorf("%s: resigns after %d s, want %d", tt.name, got, tt.after)
		}
	}
}

func TestResignationsInARowTakeLonger(t *testing.T) {
	c := newTerm()
	c.confirms = false
	var got []int
	for range 3 {
		got = append(got, until[Resign](c))
		c.tick.Raft.Leader, c.tick.Raft.Leading = "", false
		if after := until[Stand](c); after != 5 {
			t.Errorf("stands again after %d s without a leader, want 5", after)
		}
		c.tick.Raft.Leader, c.tick.Raft.Leading = "a", true
		c.tick.Raft.Term++
	}
	c.confirms = true
	got = append(got, until[Resign](c), until[Resign](c))
	c.confirms = false
	got = append(got, until[Resign](c))
	if want := []int{3, 6, 12, -1, -1, 3}; !slices.Equal(got, want) {
		t.Errorf("resigns after %v s, want %v", got, want)
	}
}
