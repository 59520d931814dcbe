package policystore

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An Event is the start, a step or the end of an emergency or a rollout. Every node that runs at the time has it.
type Event struct {
	Time int64  // nanoseconds since the Unix epoch
	Kind string // emergency or rollout
	// Action is started or ended for an emergency, and started, advanced, promoted or aborted for a rollout.
	Action        string
	Name          string // of an emergency
	Domains       []string
	Stage         string // that a rollout has reached
	Until         int64  // when an emergency that starts will expire
	Actor, Reason string
	PolicyVersion bucket.PolicyVersion
}

// A past is what came before a store was opened. raft applies those changes again, and they are no events.
type past struct {
	time    int64                // of the opening
	version bucket.PolicyVersion // of the last-good bundle
}

// tellChange tells the events of the one change that lies between two states.
func (s *Store) tellChange(before, after *state.State) {
	r := after.History[len(after.History)-1]
	if r.Time < s.past.time-int64(clock.Lead(s.cfg.Clock)) || r.Version <= s.past.version {
		return
	}
	e := Event{Time: r.Time, Actor: cmp.Or(r.Actor, Anonymous), Reason: r.Reason, PolicyVersion: r.Version}
	switch r.Kind {
	case weirv1.ChangeKind_CHANGE_KIND_EMERGENCY:
		for _, was := range before.Emergencies {
			// A change also removes those that have expired, which tellExpired tells.
			if m := was.GetEmergency(); m.GetUntilNanos() > r.Time && !slices.Contains(after.Emergencies, was) {
				s.tellEmergency(e, "ended", m)
			}
		}
		for _, is := range after.Emergencies {
			if m := is.GetEmergency(); m.GetVersion() == uint64(r.Version) {
				e.Until = m.GetUntilNanos()
				s.tellEmergency(e, "started", m)
			}
		}
	case weirv1.ChangeKind_CHANGE_KIND_ROLLOUT:
		for _, domain := range r.Domains {
			s.tellRollout(e, after.Rollout(domain).GetRollout())
		}
	}
}

// tellExpired tells the end of those emergencies that were in force, and whose time is over.
func (s *Store) tellExpired(were []*weirv1.StoredEmergency, now int64, version bucket.PolicyVersion) {
	for _, was := range were {
		if m := was.GetEmergency(); m.GetUntilNanos() <= now {
			s.tellEmergency(Event{Time: m.GetUntilNanos(), Actor: "weir", Reason: "expired", PolicyVersion: version}, "ended", m)
		}
	}
}

func (s *Store) tellEmergency(e Event, action string, m *weirv1.Emergency) {
	e.Kind, e.Action, e.Name, e.Domains = "emergency", action, m.GetName(), m.GetDomains()
	s.tell(e, slog.LevelInfo, "emergency", e.Name, "domains", e.Domains, "until", date(m.GetUntilNanos()))
}

func (s *Store) tellRollout(e Event, r *weirv1.Rollout) {
	e.Kind, e.Action, e.Domains, e.Stage = "rollout", "advanced", []string{r.GetDomain()}, r.GetStage()
	level := slog.LevelInfo
	switch {
	case r.GetState() == weirv1.Rollout_STATE_ABORTED:
		e.Action, level = "aborted", slog.LevelWarn
	case r.GetState() == weirv1.Rollout_STATE_PROMOTED:
		e.Action = "promoted"
	case r.GetVersion() == uint64(e.PolicyVersion):
		e.Action = "started"
	}
	s.tell(e, level, "domain", r.GetDomain(), "version", r.GetVersion(), "stage", e.Stage)
}

// tell logs an event, as "rollout started", and passes it on.
func (s *Store) tell(e Event, level slog.Level, attrs ...any) {
	s.log.Log(context.Background(), level, e.Kind+" "+e.Action, append(attrs, "actor", e.Actor, "reason", e.Reason, condition.Event)...)
	if s.cfg.OnEvent != nil {
		s.cfg.OnEvent(e)
	}
}
