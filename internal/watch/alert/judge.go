package alert

import (
	"context"
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/watch/notify"
)

// judge asks all members, and judges the rules unless another of them is the judge.
func (a *Alerter) judge(ctx context.Context) {
	leads := a.leads()
	answers := a.ask(ctx, leads)
	if ctx.Err() != nil {
		return // members have failed because this node stops
	}
	r := &round{now: a.now(), readings: map[string]readings{}, led: leads || a.cfg.Leader() != "", stateless: a.cfg.Stateless}
	outranked := false
	for id, said := range answers {
		r.readings[id] = said.Readings
		outranked = outranked || !leads && (said.Leads || id < a.cfg.NodeID)
	}
	members := a.cfg.Table()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, said := range answers {
		a.silences = a.silences.with(r.now, said.Silences)
	}
	if outranked {
		if a.resignLocked(); !a.own {
			a.state = newest(a.state, answers) // a judge hands nothing to a node outside the table
		}
		return
	}
	if s := newest(a.state, answers); (s.Serial == 0 || s.Restored) && len(answers) < len(members) && a.quiet < quietRounds {
		return // this node has just started, and a member that it does not reach yet may have a state
	}
	before, serial := a.inheritLocked(answers)
	s := &state{Serial: serial, Judge: a.cfg.NodeID, Judged: r.now, Heard: slices.Collect(maps.Keys(answers))}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		s.Listeners = append(s.Listeners, answers[id].Listeners...)
	}
	s.Roll = before.Roll.next(r, members)
	s.Resumed = before.Resumed
	if before.Restored {
		s.Resumed = r.now
	}
	r.partial = r.partial || r.now.Sub(s.Resumed).Abs() < patience // nodes that have just started lack some metrics
	s.Verdict = before.Verdict.next(r)
	a.state, a.own, a.judging = s, true, true
	firing := s.Verdict.firingBeyond(verdict{})
	for i, one := range firing {
		firing[i].Silenced = a.silences.until(one.Name, one.Labels).After(a.corrected(r.now))
	}
	a.notifier.Update(firing)
	s.Receivers = a.notifier.Statuses() // List can read this state before it is sent to the members
	a.log("an alert fires", s.Verdict.firingBeyond(before.Verdict))
	a.log("an alert is resolved", before.Verdict.firingBeyond(s.Verdict))
}

// ask returns the answers of the members by their ids.
func (a *Alerter) ask(ctx context.Context, leads bool) map[string]*answer {
	a.mu.Lock()
	q := &question{Asker: a.cfg.NodeID, Leads: leads, Has: a.state.Serial}
	a.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers, _ := askTopic.Gather(ctx, a.asker, q) // the question always has JSON
	return answers.Of                              // pings tell why a member has not answered
}

// newest returns the state with the highest serial. Among equals, it is that of the node that made it.
func newest(s *state, answers map[string]*answer) *state {
	for id, said := range answers {
		if other := said.State; other != nil && (other.Serial > s.Serial || other.Serial == s.Serial && other.Judge == id) {
			s = other
		}
	}
	return s
}

// inheritLocked returns the state that this node goes on from, and the highest serial of all. The notifier learns
// what other judges have told, so that nothing is repeated, and what only they have seen is resolved.
func (a *Alerter) inheritLocked(answers map[string]*answer) (from *state, serial uint64) {
	from, latest := a.state, newest(a.state, answers)
	var others []*state
	if !a.judging && (!a.own || latest != a.state) {
		if from = latest; a.own {
			others = append(others, a.ownStateLocked())
		}
		a.learn(a.notifier.Restore, from)
	}
	for id, said := range answers {
		if s := said.State; s != nil && s != from && s.Judge == id {
			others = append(others, s)
		}
	}
	for _, s := range others {
		a.learn(a.notifier.Merge, s)
	}
	return from, latest.Serial
}

// learn gives the notifier what the judge of a state has told.
func (a *Alerter) learn(read func([]byte) error, s *state) {
	if len(s.Told) == 0 {
		return
	}
	if err := read(s.Told); err != nil {
		a.cfg.Logger.Warn("notifications that another node has sent may be repeated", "judge", s.Judge, "err", err, condition.Event)
	}
}

func (a *Alerter) log(message string, alerts []notify.Alert) {
	for _, one := range alerts {
		a.cfg.Logger.Info(message, "alert", one.Name, "severity", one.Severity, "summary", one.Summary)
	}
}
