package stateless

import (
	"maps"
	"slices"
	"time"
)

const (
	// StepEvery is the longest time that should pass between two steps of a machine.
	StepEvery = 250 * time.Millisecond
	// pauseAfter is the longest gap between two steps that counts in full. After a longer one, the process was paused.
	pauseAfter = 2 * time.Second

	// searchTime is how long a fresh node with seeds looks for other nodes before it founds a cluster.
	searchTime = 5 * time.Second
	// patienceTime is how long a new process waits for its seeds to resolve, or for their cluster to elect a leader.
	patienceTime = 15 * time.Second
	// deferTime is how long a new process waits for another node to found a cluster. That node may wait for patienceTime.
	// A node that has started over waits only for patienceTime, because its clients are waiting too.
	deferTime = 20 * time.Second
	// clearSurveys is how many surveys in a row must show no reason to wait. A single one may be outdated or incomplete.
	clearSurveys = 2

	// leaderlessTime is how long a node that returns verdicts stays in a cluster without a leader.
	leaderlessTime = 30 * time.Second
	// stalledTime replaces leaderlessTime for a node that has never returned a verdict, and so has no counts to lose. It also
	// does while a fresh node waits, which would found an empty cluster after patienceTime.
	stalledTime = 8 * time.Second

	// stableTime is how long both sides must have had a leader before two clusters merge.
	stableTime = 10 * time.Second
	// matureAge is the age at which a cluster becomes better than all younger ones.
	matureAge = 10 * time.Minute

	// aloneTime is how long a node leads alone while its seeds fail, before it says so. Its peers may start a little later.
	aloneTime = 5 * time.Second
)

// A Config describes the boot that a machine belongs to.
type Config struct {
	Self Boot
	// HasSeeds is set if the node has any address to probe.
	HasSeeds bool
	// Previous says why the previous boot of this process ended. It is zero for the first boot.
	Previous Restart
}

// A View is what a node sees at one moment.
type View struct {
	// Date is the wall clock, in Unix nanoseconds.
	Date int64
	// Survey is nil unless a new survey has ended since the last step.
	Survey *Survey
	// Cluster is the id of the cluster in the node's log, or "".
	Cluster string
	// Members is the number of that cluster's members that are up.
	Members int
	// HasLeader is set if the node knows a leader. HearsLeader is set if a live member says that it knows one.
	HasLeader, HearsLeader bool
	// Serves is set if the node returns verdicts.
	Serves bool
	// HasLowestID is set if no other live member has a lower id. HasPeers is set if there is any other live member.
	HasLowestID, HasPeers bool
}

// Effects says what a node must do after a step. At most one of Found, Join and Restart is set.
type Effects struct {
	// Status is what the node reports from now on. The caller adds its address.
	Status Status
	// Found tells the node to found a cluster.
	Found bool
	// Join is a member of the cluster that the node must join.
	Join *Status
	// Restart tells the node to start over. After a merge, it first tells the other members to do the same. No step may follow.
	Restart *Restart
	// Waits says, for an operator, what a fresh node is waiting for.
	Waits string
	// Alone is a failure of the seeds, while the node is a cluster by itself and so admits the whole of each limit. It is nil
	// if the seeds list no other node.
	Alone error
}

// A Machine applies the rules for one boot of a node. It is not safe for concurrent use.
type Machine struct {
	cfg    Config
	status Status
	// last is the time of the previous step.
	last time.Duration
	// age is how long the boot has run. leaderless is how long it has been in a cluster without hearing of a leader. Neither
	// includes pauses of the process.
	age, leaderless time.Duration
	// clear counts the latest surveys that have shown no reason to wait.
	clear int
	// served is set once the node has returned verdicts.
	served bool
	// isFounder is set if the node is to found the next cluster, should this one stay without a leader.
	isFounder bool
	// seesLeader is set if the latest survey has shown a cluster with a leader.
	seesLeader bool
	// seesFresh is set if a survey has shown a fresh node since this one has lost its leader.
	seesFresh bool
	// seedsFailure is from the latest survey. aloneFor is how long the node has led alone while there was one.
	seedsFailure error
	aloneFor     time.Duration
	waits        string
}

// New returns the machine of a fresh node.
func New(cfg Config) *Machine {
	return &Machine{cfg: cfg, status: Status{Boot: cfg.Self, Phase: Fresh, Founder: cfg.Self}, waits: waitSearching}
}

// Step returns what to do. now is the monotonic time since the machine was created.
func (m *Machine) Step(now time.Duration, v View) Effects {
	elapsed := now - m.last
	m.last = now
	if elapsed > pauseAfter { // all that the node has seen is outdated
		elapsed, v.Survey = 0, nil
		m.clear, m.status.LeaderFor = 0, 0
	}
	m.age += elapsed

	var e Effects
	if m.status.Phase == Fresh {
		e = m.stepFresh(v)
	} else {
		e = m.stepMember(elapsed, v)
	}
	e.Status, e.Alone = m.status, m.stepAlone(elapsed, v)
	return e
}

// stepAlone returns [Effects.Alone].
func (m *Machine) stepAlone(elapsed time.Duration, v View) error {
	if v.Survey != nil {
		m.seedsFailure = nil
		for _, addr := range slices.Sorted(maps.Keys(v.Survey.Failures)) {
			if addr == "" || addr != m.cfg.Previous.Join { // the address of a merge is none of the operator's seeds
				m.seedsFailure = v.Survey.Failures[addr]
				break
			}
		}
	}
	m.aloneFor += elapsed
	if m.seedsFailure == nil || v.HasPeers || !v.HasLeader {
		m.aloneFor = 0
	}
	if m.aloneFor < aloneTime {
		return nil
	}
	return m.seedsFailure
}

// What a fresh node waits for.
const (
	waitSearching  = "it looks for a cluster before it founds one"
	waitUnresolved = "--join resolves to no address: it founds a cluster if that lasts for 15 s"
	waitLeaderless = "the cluster of --join has no leader: it founds another if that lasts for 15 s"
	waitFounder    = "another node is founding a cluster"
)

func (m *Machine) stepFresh(v View) Effects {
	if v.Survey != nil {
		// The members of a cluster that has lost a merge do not all start over at the same moment.
		merged := m.cfg.Previous.Reason == Merge
		member, found := v.Survey.best(func(s Status) bool { return !merged || s.Cluster != m.cfg.Previous.Cluster })
		if found {
			m.status = Status{Boot: m.cfg.Self, Phase: Entering, Cluster: member.Cluster, Founded: member.Founded}
			return Effects{Join: &member}
		}
		m.status.Founder = m.oldestFresh(v.Survey)
		m.waits = m.reasonToWait(v.Survey)
		m.clear++
		if m.waits != "" {
			m.clear = 0
		} else {
			m.waits = waitSearching
		}
	}
	searches := m.age < searchTime && !m.cfg.Previous.Served
	if m.cfg.HasSeeds && !m.cfg.Previous.Founds && (searches || m.clear < clearSurveys) {
		return Effects{Waits: m.waits}
	}
	m.status = Status{Boot: m.cfg.Self, Phase: Entering, Founded: v.Date}
	return Effects{Found: true}
}

// oldestFresh returns the oldest of this node and the nodes of a survey that have not become members. The oldest founds the
// cluster, so a node that starts later never delays the others.
func (m *Machine) oldestFresh(s *Survey) Boot {
	oldest := m.cfg.Self
	for _, node := range s.Nodes {
		if node.Phase != Member && node.Boot.before(oldest) {
			oldest = node.Boot
		}
	}
	return oldest
}

// reasonToWait returns why a fresh node must not found a cluster yet, or "". No seed has a cluster that it could join.
func (m *Machine) reasonToWait(s *Survey) string {
	isNewProcess := m.cfg.Previous == (Restart{})
	if m.age >= deferTime || (!isNewProcess && m.age >= patienceTime) {
		return ""
	}
	patient := isNewProcess && m.age < patienceTime
	if patient && !s.Resolved {
		return waitUnresolved
	}
	for _, node := range s.Nodes {
		switch {
		case node.Phase == Member && patient:
			return waitLeaderless
		case node.Phase == Entering, node.Phase == Fresh && node.Founder.before(m.cfg.Self):
			return waitFounder
		}
	}
	return ""
}

func (m *Machine) stepMember(elapsed time.Duration, v View) Effects {
	m.updateStatus(elapsed, v)
	m.served = m.served || v.Serves
	m.leaderless += elapsed
	if v.Survey != nil {
		_, m.seesLeader = v.Survey.best(func(Status) bool { return true })
		m.seesFresh = m.seesFresh || slices.ContainsFunc(v.Survey.Nodes, func(s Status) bool { return s.Phase == Fresh })
	}
	if v.HasLeader || v.HearsLeader {
		m.leaderless, m.seesFresh = 0, false
	}
	timeout := leaderlessTime
	if !m.served || m.seesFresh {
		timeout = stalledTime
	}
	if m.leaderless <= timeout-searchTime { // later, the survivor with the lowest id may have left
		m.isFounder = v.HasLowestID
	}
	if m.leaderless >= timeout {
		founds := m.served && m.isFounder && !m.seesLeader
		return Effects{Restart: &Restart{Reason: NoLeader, Cluster: m.status.Cluster, Founds: founds}}
	}
	if v.Survey == nil || m.status.LeaderFor < stableTime {
		return Effects{}
	}
	other, found := v.Survey.best(func(s Status) bool { return s.Cluster != m.status.Cluster && s.LeaderFor >= stableTime })
	if found && compareClusters(other, m.status) > 0 {
		return Effects{Restart: &Restart{Reason: Merge, Cluster: m.status.Cluster, Join: other.Addr}}
	}
	return Effects{}
}

func (m *Machine) updateStatus(elapsed time.Duration, v View) {
	s := &m.status
	if s.Cluster == "" {
		s.Cluster = v.Cluster
	}
	s.Members, s.Mature = v.Members, time.Duration(v.Date-s.Founded) >= matureAge
	hadLeader := s.HasLeader
	s.HasLeader = v.HasLeader && v.Cluster != ""
	if s.HasLeader {
		s.Phase = Member
	}
	if s.HasLeader && hadLeader {
		s.LeaderFor += elapsed
	} else {
		s.LeaderFor = 0
	}
}
