package stateless

import (
	"errors"
	"testing"
	"time"
)

var (
	older = Boot{ID: "z", Number: 1}
	self  = Boot{ID: "m", Number: 2}
	newer = Boot{ID: "a", Number: 3}
)

// A run steps a machine.
type run struct {
	*Machine
	now time.Duration
}

// until steps with one view until the machine acts or a time has passed. It returns the last effects, and how long that took.
func (r *run) until(limit time.Duration, v View) (e Effects, took time.Duration) {
	for took < limit && !e.Found && e.Join == nil && e.Restart == nil {
		r.now, took = r.now+StepEvery, took+StepEvery
		v.Date = int64(r.now)
		e = r.Step(r.now, v)
	}
	return e, took
}

func survey(nodes ...Status) *Survey { return &Survey{Resolved: true, Nodes: nodes} }

func led(cluster string, members int) Status {
	return Status{Phase: Member, Addr: cluster + ":7946", Cluster: cluster, Members: members, HasLeader: true, LeaderFor: time.Minute}
}

func TestWhenAFreshNodeFounds(t *testing.T) {
	restarted := Restart{Reason: NoLeader, Cluster: "old"}
	leaderless := Status{Boot: older, Phase: Member, Cluster: "old"}
	for name, tt := range map[string]struct {
		previous Restart
		survey   *Survey
		want     time.Duration
	}{
		"alone":                                {survey: survey(), want: 5 * time.Second},
		"before a newer node":                  {survey: survey(Status{Boot: newer, Phase: Fresh, Founder: self}), want: 5 * time.Second},
		"seeds do not resolve":                 {survey: &Survey{}, want: 15*time.Second + StepEvery},
		"seeds have no leader":                 {survey: survey(leaderless), want: 15*time.Second + StepEvery},
		"an older node never founds":           {survey: survey(Status{Boot: older, Phase: Fresh, Founder: older}), want: 20*time.Second + StepEvery},
		"restarted, seeds do not resolve":      {previous: restarted, survey: &Survey{}, want: 5 * time.Second},
		"restarted, seeds have no leader":      {previous: restarted, survey: survey(leaderless), want: 5 * time.Second},
		"it served with a wrong address":       {previous: Restart{Reason: Address, Served: true}, survey: survey(), want: 2 * StepEvery},
		"it searched with a wrong address":     {previous: Restart{Reason: Address}, survey: survey(), want: 5 * time.Second},
		"merged, only the old cluster is left": {previous: Restart{Reason: Merge, Cluster: "old"}, survey: survey(led("old", 3)), want: 5 * time.Second},
	} {
		r := run{Machine: New(Config{Self: self, HasSeeds: true, Previous: tt.previous})}
		if e, took := r.until(time.Minute, View{Survey: tt.survey}); !e.Found || took != tt.want {
			t.Errorf("%s: Found = %v after %v, want it after %v", name, e.Found, took, tt.want)
		}
	}
}

func TestNodeWithoutSeedsFoundsAtOnce(t *testing.T) {
	if e := New(Config{Self: self}).Step(0, View{}); !e.Found {
		t.Errorf("got %+v, want Found", e)
	}
}

func TestFreshNodeJoinsTheBestCluster(t *testing.T) {
	with := func(s Status, mature bool, founded int64) Status {
		s.Mature, s.Founded = mature, founded
		return s
	}
	for name, tt := range map[string]struct{ better, worse Status }{
		"mature":          {with(led("b", 1), true, 9), with(led("a", 9), false, 1)},
		"more members":    {with(led("b", 3), true, 9), with(led("a", 2), true, 1)},
		"founded earlier": {with(led("b", 2), false, 1), with(led("a", 2), false, 9)},
		"lower id":        {led("a", 2), led("b", 2)},
		"has a leader":    {led("b", 1), Status{Phase: Member, Cluster: "a", Members: 9, Mature: true}},
	} {
		for _, s := range []*Survey{survey(tt.better, tt.worse), survey(tt.worse, tt.better)} {
			e := New(Config{Self: self, HasSeeds: true}).Step(0, View{Survey: s})
			if e.Join == nil || *e.Join != tt.better {
				t.Errorf("%s: Join = %+v, want %+v", name, e.Join, tt.better)
			}
		}
	}
}

var healthy = View{Cluster: "own", Members: 2, HasLeader: true, Serves: true}

// member returns a node that has founded a cluster, and has had a leader for a second.
func member() *run {
	r := &run{Machine: New(Config{Self: self})}
	r.Step(0, View{})
	r.until(time.Second, healthy)
	return r
}

func TestMemberStartsOverWithoutALeader(t *testing.T) {
	r := member()
	if e, _ := r.until(time.Hour, View{Cluster: "own", HearsLeader: true}); e.Restart != nil {
		t.Fatalf("it starts over although a member has a leader: %+v", e.Restart)
	}
	e, took := r.until(time.Hour, View{Cluster: "own"})
	if want := (Restart{Reason: NoLeader, Cluster: "own"}); e.Restart == nil || *e.Restart != want || took != 30*time.Second {
		t.Errorf("Restart = %+v after %v, want %+v after 30s", e.Restart, took, want)
	}
}

func TestOneSurvivorFoundsAtOnce(t *testing.T) {
	lowest, other := View{Cluster: "own", HasLowestID: true}, View{Cluster: "own"}
	seesLeader := View{Cluster: "own", HasLowestID: true, Survey: survey(led("new", 1))}
	for name, tt := range map[string]struct {
		first, last View // for 28 s, and then
		want        bool
	}{
		"it has the lowest id":                 {lowest, lowest, true},
		"another has the lowest id":            {other, other, false},
		"that other has started over already":  {other, lowest, false},
		"a seed has a leader":                  {lowest, seesLeader, false},
		"a seed had a leader, and has lost it": {seesLeader, View{Cluster: "own", Survey: survey()}, true},
	} {
		r := member()
		r.until(28*time.Second, tt.first)
		e, _ := r.until(time.Minute, tt.last)
		next := New(Config{Self: self, HasSeeds: true, Previous: *e.Restart})
		if got := next.Step(0, View{}).Found; got != tt.want {
			t.Errorf("%s: Found = %v at the first step, want %v", name, got, tt.want)
		}
	}
}

func TestSurvivorFoundsBeforeAFreshNodeDoes(t *testing.T) {
	replacement := survey(Status{Boot: newer, Phase: Fresh, Founder: newer})
	r := member()
	if e, _ := r.until(time.Hour, View{Cluster: "own", HasLeader: true, Survey: replacement}); e.Restart != nil {
		t.Fatalf("it starts over although it has a leader: %+v", e.Restart)
	}
	e, took := r.until(time.Hour, View{Cluster: "own", HasLowestID: true, Survey: replacement})
	if e.Restart == nil || !e.Restart.Founds || took != 8*time.Second {
		t.Errorf("Restart = %+v after %v, want one that founds after 8s", e.Restart, took)
	}
}

func TestPauseOfTheProcessDoesNotCount(t *testing.T) {
	r := member()
	r.until(10*time.Second, View{Cluster: "own"})
	r.now += time.Hour
	if _, took := r.until(time.Hour, View{Cluster: "own"}); took != 20*time.Second+StepEvery {
		t.Errorf("it starts over %v after the pause, want after the remaining 20s and one step", took)
	}
}

func TestMerge(t *testing.T) {
	justElected := led("other", 3)
	justElected.LeaderFor = 9 * time.Second
	for name, tt := range map[string]struct {
		other Status
		want  bool
	}{
		"a larger cluster":            {led("other", 3), true},
		"a smaller cluster":           {led("other", 1), false},
		"a cluster with a new leader": {justElected, false},
		"a lost member of its own":    {led("own", 3), false},
	} {
		v := healthy
		v.Survey = survey(tt.other)
		e, took := member().until(time.Minute, v)
		if (e.Restart != nil) != tt.want {
			t.Errorf("%s: Restart = %+v, want one: %v", name, e.Restart, tt.want)
		}
		if want := (Restart{Reason: Merge, Cluster: "own", Join: "other:7946"}); e.Restart != nil && (*e.Restart != want || took < 9*time.Second) {
			t.Errorf("%s: Restart = %+v after %v, want %+v once it has had a leader for 10s", name, e.Restart, took, want)
		}
	}
}

func TestWhenANodeSaysThatItIsAlone(t *testing.T) {
	refused := errors.New("connection refused")
	failing := func(addr string) *Survey { return &Survey{Resolved: true, Failures: map[string]error{addr: refused}} }
	for name, tt := range map[string]struct {
		view View
		want error
	}{
		"a seed fails":                  {View{HasLeader: true, Survey: failing("b:7946")}, refused},
		"the lookup fails":              {View{HasLeader: true, Survey: failing("")}, refused},
		"the seeds list only this node": {View{HasLeader: true, Survey: survey()}, nil},
		"only a merge's address fails":  {View{HasLeader: true, Survey: failing("merged:7946")}, nil},
		"the node has a peer":           {View{HasLeader: true, HasPeers: true, Survey: failing("b:7946")}, nil},
		"the node has no leader":        {View{Survey: failing("b:7946")}, nil},
	} {
		r := run{Machine: New(Config{Self: self, Previous: Restart{Reason: Merge, Join: "merged:7946"}})}
		r.until(time.Second, View{}) // it founds a cluster
		early, _ := r.until(4*time.Second, tt.view)
		late, _ := r.until(2*time.Second, tt.view)
		if early.Alone != nil || !errors.Is(late.Alone, tt.want) {
			t.Errorf("%s: Alone is %v after 4 s and %v after 6 s, want nil and %v", name, early.Alone, late.Alone, tt.want)
		}
	}
}
