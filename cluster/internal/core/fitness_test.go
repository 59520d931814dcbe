package core

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/ring"
)

// A panel is the leader's judgement of five members, and what it hears of them.
type panel struct {
	t       *testing.T
	now     event.Time
	fitness fitness
	members []ring.Member
	table   *ring.Table
	who     []event.Process
	clocks  skew.Survey
	says    [5]Renew
}

func newPanel(t *testing.T) *panel {
	p := &panel{t: t}
	for i, id := range []string{"a", "b", "c", "d", "e"} {
		p.members = append(p.members, ring.Member{ID: id, Boot: 1, State: ring.Up})
		p.who = append(p.who, event.Process{ID: id, Boot: 1})
		p.clocks.Members = append(p.clocks.Members, skew.Member{Process: p.who[i]})
		p.says[i].Leased = true
	}
	p.table = ring.Place(p.members)
	p.after(10)
	return p
}

// after lets seconds pass and compares the standings of the first members; the others must be fit.
func (p *panel) after(seconds int, want ...Standing) {
	p.t.Helper()
	for range 2 * seconds {
		p.now.Mono += int64(time.Second / 2)
		for i := range p.says {
			p.fitness.report(p.now, p.who[i], &p.says[i])
		}
		p.fitness.judge(p.now, p.members, p.table, p.clocks)
	}
	want = append(want, make([]Standing, len(p.who)-len(want))...)
	for i, r := range p.fitness.records {
		if r.standing != want[i] {
			p.t.Errorf("%v is %v, want %v", r.who, r.standing, want[i])
		}
	}
}

func TestStandingByClock(t *testing.T) {
	p := newPanel(t)
	off := p.clocks.Members
	off[0].Skew, off[1].Skew, off[2].Skew = -3*time.Second, 2*time.Second, 500*time.Millisecond
	p.after(1, ClockOff, ClockOff)
	p.after(1, ClockWrong, ClockOff)
	if placed, avoid := p.fitness.restrict(p.now, p.members); placed[0].State != ring.Leaving || placed[1].State != ring.Up || !slices.Equal(avoid.Owners, []int16{0, 1}) {
		t.Errorf("placement sees %v and avoids %v", placed, avoid)
	}
	off[1].Skew, off[2].Skew = time.Hour, time.Hour
	p.after(5) // three of five are off
}

func TestStandingOfAGrayOwner(t *testing.T) {
	p := newPanel(t)
	p.says[3].Slow = p.who[:1]
	p.after(20) // one reporter may be at fault itself
	p.says[4].Slow = p.who[:1]
	p.after(3)
	p.after(1, Gray)
	p.after(9, Gray)
	p.after(1, Fenced)
	p.table, p.says[4].Slow = ring.Place(p.members[1:]), nil
	p.after(19, Gray)
	p.after(1)

	p.says[4].Slow = p.who[:1]
	p.after(10) // the reports are about rows that it no longer owns
	for _, rest := range []int{2 * 60, 8 * 60, 32 * 60, 32 * 60} {
		p.relapse(rest)
	}
	p.says[4].Slow = nil
	p.after(10*60 + 1)
	p.relapse(30)
}

// A leader with bad links gets the reports about itself over those links.
func TestReportCountsWhileRenewalsAreLate(t *testing.T) {
	p := newPanel(t)
	p.says[3].Slow, p.says[4].Slow = p.who[:1], p.who[:1]
	p.after(1)
	p.says[4].Leased = false // the leader ignores these renewals
	p.after(3, Gray)
}

// A former leader with bad links needs seconds for its first lease from the new one.
func TestReportsCountBeforeTheMemberRenews(t *testing.T) {
	p := newPanel(t)
	p.says[0].Leased = false
	p.after(4)
	p.says[3].Slow, p.says[4].Slow = p.who[:1], p.who[:1]
	p.after(4)
	p.says[0].Leased = true
	p.after(1, Gray)
}

// relapse gives the first member rows, has it reported, and expects it to rest for some seconds.
func (p *panel) relapse(seconds int) {
	p.t.Helper()
	p.table, p.says[4].Slow = ring.Place(p.members), p.who[:1]
	p.after(4, Gray)
	p.table = ring.Place(p.members[1:])
	p.after(seconds-1, Gray)
	p.after(1)
}

func TestRestGrowsWithEachLostLease(t *testing.T) {
	p := newPanel(t)
	for _, rest := range []int{10, 40, 160, 640, 32 * 60} {
		p.table = ring.Place(p.members)
		p.after(1)
		p.members[0].State, p.table = ring.Silent, ring.Place(p.members[1:])
		p.after(1)
		p.members[0].State = ring.Up
		p.after(5, Returned)
		p.members[0].State = ring.Silent // it has no rows to lose, so the rest only begins again
		p.after(1)
		p.members[0].State = ring.Up
		p.after(rest-1, Returned)
		p.after(1)
	}
}

func TestOneMemberIsGrayAtATime(t *testing.T) {
	p := newPanel(t)
	for i := range p.says {
		p.says[i].Slow = p.who
	}
	p.after(12, Gray)
}

func TestTheLastMemberIsNotDrained(t *testing.T) {
	p := newPanel(t)
	p.clocks.Members[0].Skew = time.Hour
	for i := 1; i < len(p.members); i++ {
		p.members[i].State = ring.Leaving
	}
	p.after(5)
}

func TestSilentMemberWaitsForRows(t *testing.T) {
	p := newPanel(t)
	p.members[0].State = ring.Silent
	p.after(20)
	p.members[0].State = ring.Up
	p.after(9, Returned)
	p.after(1)
}

func TestRestLastsWhilePingsAreMissed(t *testing.T) {
	p := newPanel(t)
	p.members[0].State, p.members[1].State = ring.Silent, ring.Silent
	p.after(1)
	p.members[0].State, p.members[1].State = ring.Up, ring.Up
	p.after(9, Returned, Returned)
	for range 3 {
		p.fitness.extendRests(p.now, p.who[1], p.who[3:]) // the leader does not ping itself, and the third member does not rest
		p.after(9, Returned)
	}
	p.after(1)
}

func TestLaggingReplicaIsAvoided(t *testing.T) {
	p := newPanel(t)
	p.says[2].Lagging = p.who[:1]
	p.says[3] = Renew{Lagging: p.who} // it has no lease
	p.after(1)
	p.says[2].Lagging = nil
	for _, want := range [][]ring.Copy{{{From: 2, To: 0}}, nil} {
		p.after(29)
		if _, avoid := p.fitness.restrict(p.now, p.members); !slices.Equal(avoid.Copies, want) {
			t.Errorf("avoids %v, want %v", avoid.Copies, want)
		}
	}
}
