package incidents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The states of a proposal, beside those of package respond and Ended.
const applied, undone = "applied", "undone"

const (
	detectorActor = "weir:detector"
	maxResponses  = 8
	maxRunning    = 12 // emergencies, a new response included: that leaves 4 to operators
	simulateEvery = 30 * time.Second
	changeTime    = 3 * time.Second
	// A response that replaces another has this suffix unless the other has it, so that both can run at once.
	otherName = "-b"
)

var errNoRoom = fmt.Errorf("%d responses or %d emergencies run already, and the other places are kept for operators: end one",
	maxResponses, maxRunning)

// running returns the emergencies that answer an incident, and how many other responses and emergencies run.
// domain is that of the incident, or empty if this node does not know it.
func (t *Tracker) running(id, domain string) (own []*weirv1.Emergency, responses, others int) {
	now := clock.Dates(t.cfg.Clock).Now()
	for _, stored := range t.cfg.Store.State().Emergencies {
		switch e := stored.GetEmergency(); {
		case e.GetUntilNanos() <= now:
		case strings.TrimSuffix(e.GetName(), otherName) == respond.EmergencyPrefix+id &&
			(domain == "" || slices.Contains(e.GetDomains(), domain)):
			own = append(own, e)
		case respond.IsResponse(e.GetName()):
			responses, others = responses+1, others+1
		default:
			others++
		}
	}
	slices.SortFunc(own, func(a, b *weirv1.Emergency) int { return cmp.Compare(b.GetVersion(), a.GetVersion()) })
	return own, responses, others
}

func (t *Tracker) change(ctx context.Context, c state.Change, by state.Origin) error {
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	c.Origin = by
	_, err := t.cfg.Store.Apply(ctx, c)
	return err
}

// end ends emergencies, and reports whether one of them had been ended already.
func (t *Tracker) end(ctx context.Context, all []*weirv1.Emergency, by state.Origin) (gone bool, _ error) {
	for _, e := range all {
		switch err := t.change(ctx, active.EndEmergency(e.GetName()), by); {
		case errors.Is(err, state.ErrInvalid):
			gone = gone || e.GetUntilNanos() > clock.Dates(t.cfg.Clock).Now()
		case err != nil:
			return gone, err
		}
	}
	return gone, nil
}

func byDetector(c *incident, what string) state.Origin {
	return state.Origin{Actor: detectorActor, Reason: fmt.Sprintf("incident %s (%s) %s", c.GetId(), c.GetKind(), what)}
}

// date returns the time of the round by the corrected clock, which the ends of emergencies follow.
func (j *judge) date() time.Time { return j.now.Add(-clock.Lead(j.cfg.Clock)) }

// mark sets the state of a response that is over.
func (j *judge) mark(c *incident, to string) {
	if p := c.GetProposal(); p != nil && p.GetState() != to {
		if p.GetState() == applied && p.GetUntil().AsTime().After(j.date()) {
			p.Until = timestamppb.New(j.date())
		}
		p.State = to
		j.cfg.Logger.Info("response "+to, "incident", c.GetId(), "domain", c.GetDomain())
	}
}

// settle makes a proposal agree with the emergencies that run, and ends those that must not. It reports whether
// the incident may get a new proposal.
func (j *judge) settle(ctx context.Context, c *incident, mode document.Respond) bool {
	own, _, _ := j.running(c.GetId(), c.GetDomain())
	switch p := c.GetProposal(); {
	case len(own) == 0 && p.GetState() == applied && p.GetUntil().AsTime().UnixNano() > clock.Dates(j.cfg.Clock).Now():
		j.mark(c, undone) // by an operator
	case len(own) == 0 && p.GetState() == applied:
		j.mark(c, Ended)
	case len(own) > 0 && p.GetState() != undone: // perhaps the last leader has started it
		c.Proposal = cmp.Or(p, &weirv1.Proposal{})
		inForce(c.Proposal, own[0])
	}
	wanted := c.GetState() == Open && mode != document.RespondOff && c.GetProposal().GetState() != undone
	if wanted {
		own = own[min(1, len(own)):]
	}
	if _, err := j.end(ctx, own, byDetector(c, "needs this response no more")); err != nil {
		j.cfg.Logger.Warn("a response was not ended; the next round tries again", "incident", c.GetId(), "err", err,
			condition.Every(time.Minute))
		return false
	}
	switch was := c.GetProposal().GetState(); {
	case !wanted && was == respond.Proposed && mode == document.RespondOff:
		c.Proposal = nil
	case !wanted && (was == applied || was == respond.Proposed):
		j.mark(c, Ended)
	}
	return wanted
}

func inForce(p *weirv1.Proposal, e *weirv1.Emergency) {
	p.State, p.Emergency, p.Until = applied, e.GetName(), timestamppb.New(time.Unix(0, e.GetUntilNanos()))
}

// respond proposes, starts, widens, renews or ends the response to an incident.
func (j *judge) respond(ctx context.Context, c *incident) {
	mode := j.cfg.Policies().Respond(c.GetDomain())
	if !j.settle(ctx, c, mode) {
		return
	}
	was := c.GetProposal()
	runs, left := was.GetState() == applied, was.GetUntil().AsTime().Sub(j.date())
	renew := runs && left < 2*detect.Round
	// The first seconds of an attack often show too little of it.
	retry := !runs && was.GetReason() != "" && j.now.Sub(c.GetDetected().AsTime()) < time.Minute
	if runs && mode != document.RespondApply || !renew && !retry && j.now.Sub(c.simulated) < simulateEvery-time.Second {
		return // what an operator has applied stays as it is
	}
	if c.GetSeverity() == string(detect.Info) && j.now.Sub(c.simulated) < respond.Window {
		return // remarks are many, and a proposal is simulated again when it is applied
	}
	p := j.simulate(ctx, c)
	switch {
	case p == nil:
		return
	case runs && p.GetState() == respond.Refused:
		was.Reason = "it stays as it is, since a new proposal was refused: " + p.GetReason()
		return
	case runs && p.GetReason() != "":
		return // only an operator may change or renew it
	case runs && !renew && p.GetDocument() == was.GetDocument():
		return
	case runs && !renew && p.GetAction() == respond.Limit && len(c.found.Subjects) <= c.covered && c.found.Target == c.target:
		return // its count differs a little each time
	case !runs:
		c.Proposal = p
	}
	if renew || !runs && p.GetState() != was.GetState() {
		j.cfg.Logger.Info("response "+p.GetState(), "incident", c.GetId(), "action", p.GetAction(), "others_hit", p.GetOthersHit())
		if p.GetState() == respond.Proposed {
			j.metrics.responses.WithLabelValues(p.GetAction(), modePropose).Inc()
		}
	}
	if mode != document.RespondApply || p.GetState() != respond.Proposed || p.GetReason() != "" {
		return
	}
	if !runs || renew {
		left = respond.Lasts
	}
	if err := j.start(ctx, c, p, left, byDetector(c, "goes on")); err != nil {
		c.Proposal.Reason = "it could not be applied: " + err.Error()
		j.cfg.Logger.Warn("a response was not applied", "incident", c.GetId(), "err", err, condition.Every(time.Minute))
	}
}

// simulate returns a new proposal, nil while the leader has seen too little of the domain.
func (j *judge) simulate(ctx context.Context, c *incident) *weirv1.Proposal {
	name, in, now := c.GetDomain(), c.found, j.now
	d := j.domains[name]
	if in == nil || d == nil || now.Sub(d.began) < simulateEvery-detect.Round-time.Second {
		return nil
	}
	var p *weirv1.Proposal
	if err := j.guard(ctx, d, func() { p = d.recent.Propose(name, in, now) }); err != nil {
		j.cfg.Logger.Error("a response was not simulated", "incident", in.ID, "err", err, condition.Every(time.Minute))
		return nil
	}
	c.simulated = now
	return p
}

// start puts a proposal in force in place of the response that runs, without a gap if there is room for both.
func (j *judge) start(ctx context.Context, c *incident, p *weirv1.Proposal, lasts time.Duration, by state.Origin) error {
	old, responses, others := j.running(c.GetId(), c.GetDomain())
	if responses >= maxResponses || others >= maxRunning {
		return errNoRoom
	}
	name, before := respond.EmergencyPrefix+c.GetId(), c.GetProposal()
	if len(old) > 0 && old[0].GetName() == name {
		name += otherName
	}
	change, err := active.StartEmergency(name, lasts, []state.Document{{Text: p.GetDocument()}}, nil)
	if err != nil {
		return err
	}
	if responses+len(old) >= maxResponses || others+len(old) >= maxRunning {
		if gone, err := j.end(ctx, old, by); gone || err != nil {
			return err // if an operator was quicker, the next round sees that
		}
		j.mark(c, Ended)
		old = nil
	}
	if err := j.change(ctx, change, by); err != nil {
		return err
	}
	started := &weirv1.Emergency{Name: name, UntilNanos: j.date().Add(lasts).UnixNano()}
	if own, _, _ := j.running(c.GetId(), c.GetDomain()); len(own) > 0 {
		started = own[0]
	}
	if before.GetState() != applied || lasts == respond.Lasts {
		j.metrics.responses.WithLabelValues(p.GetAction(), modeApply).Inc()
	}
	inForce(p, started)
	c.Proposal, c.covered, c.target, p.Reason = p, len(c.subjects()), c.GetTarget().GetPath(), ""
	j.cfg.Logger.Warn("response applied", "incident", c.GetId(), "domain", c.GetDomain(), "action", p.GetAction(), "emergency", name,
		condition.Event)
	if gone, _ := j.end(ctx, old, by); gone { // an operator has undone it meanwhile; settle ends whatever is left
		j.mark(c, undone)
		j.settle(ctx, c, document.RespondApply)
	}
	return nil
}
