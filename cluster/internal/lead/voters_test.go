package lead

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

// drawTerm returns a leader whose members are all up, in any zones and with any voters.
func drawTerm(t *rapid.T) *term {
	l := &term{view: View{Self: "n0", Table: &ring.Table{}}}
	l.Voters, l.Durable = rapid.SampledFrom([]int{3, 5}).Draw(t, "wanted voters"), true
	zones := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d"}), 3, 9).Draw(t, "zones")
	voters := rapid.IntRange(1, l.Voters+1).Draw(t, "voters")
	for i, zone := range zones {
		id := fmt.Sprint("n", i)
		l.add(id, id+":1", nil)
		l.view.find(id).Zone = zone
		l.view.Table.Members = append(l.view.Table.Members, ring.Member{ID: id, Boot: 1, Zone: zone, State: ring.Up})
		l.view.Servers = append(l.view.Servers, ring.Server{ID: id, Voter: i < voters})
	}
	return l
}

// settle makes changes until none is left, and returns them.
func (l *term) settle(t *rapid.T) (changes []Change) {
	var out strings.Builder
	for range 20 {
		c, ok := l.Next(l.now, &l.view)
		if !ok {
			return changes
		}
		l.apply(&out, c)
		changes = append(changes, c)
	}
	t.Fatalf("no end of changes:\n%s", &out)
	return nil
}

// votes returns the live nodes that vote, a bit for each.
func (l *term) votes() (set uint) {
	for i, n := range l.view.Nodes {
		if l.view.Servers[l.view.server(n.ID)].Voter {
			set |= 1 << i
		}
	}
	return set
}

// largestZone returns the most nodes of a set that lie in one zone.
func (l *term) largestZone(set uint) (most int) {
	count := map[string]int{}
	for i, n := range l.view.Nodes {
		count[n.Zone] += int(set >> i & 1)
		most = max(most, count[n.Zone])
	}
	return most
}

// wantSpread compares the voters with every other choice of as many.
func (l *term) wantSpread(t *rapid.T) {
	got, want := l.votes(), min(l.Voters, (len(l.view.Nodes)-1)|1)
	if bits.OnesCount(got) != want {
		t.Fatalf("servers %v, want %d live voters", l.view.Servers, want)
	}
	for other := range uint(1) << len(l.view.Nodes) {
		if bits.OnesCount(other) == want && l.largestZone(other) < l.largestZone(got) {
			t.Fatalf("the voters are %b, but %b are spread better", got, other)
		}
	}
}

func TestVotesAreSpreadOverZones(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawTerm(t)
		l.settle(t)
		l.wantSpread(t)
	})
}

func TestVoteMovesWithThePartitions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := drawTerm(t)
		l.settle(t)
		place := rapid.IntRange(1, len(l.view.Nodes)-1).Draw(t, "dead")
		if bits.OnesCount(l.votes()) == len(l.view.Nodes) {
			return // there is no successor
		}
		dead := l.view.Nodes[place]
		l.view.Nodes = slices.Delete(l.view.Nodes, place, place+1)
		if changes := l.settle(t); len(changes) > 0 {
			t.Fatalf("changes before the partitions move: %v", changes)
		}
		l.now += time.Second
		l.view.Table.Members[place].State = ring.Silent
		if changes := l.settle(t); len(changes) > 0 && !changes[0].Demote {
			t.Fatalf("the quorum depends on the successor, which may have died too: %v", changes)
		}
		l.wantSpread(t)

		l.insert(dead)
		l.view.Table.Members[place].State = ring.Up
		oneVoteEach := l.largestZone(l.votes()) == 1
		if changes := l.settle(t); oneVoteEach && len(changes) > 0 {
			t.Fatalf("changes after the return: %v", changes)
		}
		l.wantSpread(t)
	})
}
