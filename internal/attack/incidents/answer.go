package incidents

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	quietFor  = 24 * time.Hour
	orderTime = 4 * time.Second
	maxWords  = 256 // bytes of an actor or a reason
)

// The verbs of an order.
const verbApply, verbUndo, verbDismiss = "apply", "undo", "dismiss"

// An order is an operator's call on its way to the leader.
type order struct {
	Leader, Verb, ID, Actor, Reason string
	Domains                         []string // the caller's; nil = all
	Name, Credential, Address       string   // of the caller, for the audit log
}

type outcome struct {
	Incident []byte
	Code     limiter.Code // 0 if the order was carried out
	Message  string
	// Version is the leader's policy version after the order.
	Version bucket.PolicyVersion
}

func (o *order) origin() state.Origin {
	return state.Origin{Actor: o.Actor, Reason: strings.TrimSuffix(fmt.Sprintf("%s incident %s: %s", o.Verb, o.ID, o.Reason), ": ")}
}

func newOrder(ctx context.Context, verb string, in *weirv1.AnswerIncidentRequest) (*order, error) {
	id := strings.ToLower(in.GetId())
	switch {
	case id == "":
		return nil, watch.Invalid("id", "is missing: `weir security list` shows the ids of incidents")
	case len(id) > maxWords:
		return nil, notFound(id)
	case len(in.GetActor()) > maxWords:
		return nil, watch.Invalid("actor", "has %d bytes: give at most %d", len(in.GetActor()), maxWords)
	case len(in.GetChangeReason()) > maxWords:
		return nil, watch.Invalid("change_reason", "has %d bytes: give at most %d", len(in.GetChangeReason()), maxWords)
	}
	domains, err := watch.Domains(ctx, "")
	c := cmp.Or(auth.CallerOf(ctx), &auth.Caller{})
	return &order{
		Verb: verb, ID: id, Actor: in.GetActor(), Reason: in.GetChangeReason(), Domains: domains,
		Name: c.Name, Credential: c.Credential, Address: c.Address,
	}, err
}

// Apply puts the proposal of an open incident in force, after it was simulated again.
func (t *Tracker) Apply(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	o, err := newOrder(ctx, verbApply, in)
	if err != nil {
		return nil, err
	}
	return t.send(ctx, o)
}

// Dismiss calls an incident false: it ends with its response, and its subjects raise no alarm for a day.
func (t *Tracker) Dismiss(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	o, err := newOrder(ctx, verbDismiss, in)
	if err != nil {
		return nil, err
	}
	return t.send(ctx, o)
}

// Undo ends the response to an incident. It needs only the replicated log for that, so it also works if the
// leader has lost the incident, or is busy.
func (t *Tracker) Undo(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	o, err := newOrder(ctx, verbUndo, in)
	if err != nil {
		return nil, err
	}
	own, _, _ := t.running(o.ID, t.current().find(o.ID).GetDomain())
	m := &weirv1.Incident{Id: o.ID, State: Ended}
	for _, e := range own {
		for _, m.Domain = range e.GetDomains() {
			if !watch.Covers(o.Domains, m.GetDomain()) {
				return nil, notFound(o.ID)
			}
		}
	}
	if _, err := t.end(ctx, own, o.origin()); err != nil {
		return nil, failure(err)
	}
	out, err := t.send(ctx, o)
	if err == nil || len(own) == 0 {
		return out, err
	}
	m = proto.CloneOf(cmp.Or(t.current().find(o.ID), m))
	m.Proposal = cmp.Or(m.Proposal, &weirv1.Proposal{Emergency: own[0].GetName()})
	m.Proposal.State = undone
	return &weirv1.AnswerIncidentResponse{Incident: m}, nil
}

// send has the leader carry an order out, and waits until its change is active at this node too.
func (t *Tracker) send(ctx context.Context, o *order) (*weirv1.AnswerIncidentResponse, error) {
	if t.blind() {
		return nil, errNoNames
	}
	o.Leader, _ = t.cfg.Store.Leader()
	question, err := json.Marshal(o)
	if err != nil {
		return nil, failure(err)
	}
	answers, _ := t.cfg.Members.Gather(ctx, orderTopic, question)
	var out outcome
	m := &weirv1.Incident{}
	if json.Unmarshal(answers[o.Leader], &out) != nil || proto.Unmarshal(out.Incident, m) != nil {
		return nil, &limiter.Error{Code: limiter.Shed, Message: "no leader that detects attacks has responded, " +
			"so the call may or may not have had its effect: see `weir security list`, and try again"}
	}
	if out.Code != 0 {
		return nil, &limiter.Error{Code: out.Code, Message: out.Message}
	}
	_ = t.cfg.Store.Follow(ctx, out.Version) // the order is carried out even if this node's log lags
	return &weirv1.AnswerIncidentResponse{Incident: m}, nil
}

// answerOrder carries an order out if it is meant for this node.
func (t *Tracker) answerOrder(ctx context.Context, question []byte) (answer []byte, err error) {
	var o order
	if err := json.Unmarshal(question, &o); err != nil || o.Leader != t.cfg.NodeID {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, orderTime)
	defer cancel()
	ctx = auth.WithCaller(ctx, &auth.Caller{Name: o.Name, Credential: o.Credential, Address: o.Address})
	t.lead(ctx, func(j *judge) {
		var out outcome
		if c, bad := j.obey(ctx, &o); bad != nil {
			out.Code, out.Message = bad.Code, bad.Error()
		} else {
			j.hand(ctx)
			out.Incident, out.Version = pack(c.Incident), t.cfg.Store.State().Version
		}
		answer, err = json.Marshal(out)
	})
	return answer, err
}

func (j *judge) obey(ctx context.Context, o *order) (*incident, *limiter.Error) {
	c := j.cases[o.ID]
	switch {
	case c == nil || !watch.Covers(o.Domains, c.GetDomain()):
		return nil, notFound(o.ID)
	case o.Verb == verbApply:
		return c, j.apply(ctx, c, o)
	case o.Verb == verbUndo:
		return c, j.undo(ctx, c, o)
	case o.Verb == verbDismiss:
		return c, j.dismiss(ctx, c, o)
	}
	return nil, refusal("the leader does not know the call %.32q: upgrade it", o.Verb)
}

func (j *judge) apply(ctx context.Context, c *incident, o *order) *limiter.Error {
	own, _, _ := j.running(o.ID, c.GetDomain())
	switch {
	case c.GetState() != Open:
		return refusal("incident %s is over, so there is nothing to respond to", o.ID)
	case j.cfg.Policies().Respond(c.GetDomain()) == document.RespondOff:
		return refusal("domain %s has respond: off: change that in its document first", c.GetDomain())
	case c.GetProposal() == nil:
		return refusal("incident %s has no proposal: the leader has yet to see 30 s of checks", o.ID)
	case c.GetProposal().GetState() == respond.Refused:
		return refusal("the proposal was refused: %s", c.GetProposal().GetReason())
	}
	p := cmp.Or(j.simulate(ctx, c), proto.CloneOf(c.GetProposal()))
	switch {
	case len(own) > 0 && p.GetDocument() == c.GetProposal().GetDocument():
		return nil
	case p.GetState() == respond.Refused:
		return refusal("the proposal was simulated again, and refused: %s", p.GetReason())
	case p.GetDocument() == "":
		return &limiter.Error{Code: limiter.Shed, Message: "the leader cannot simulate the proposal yet: try again in 30 s"}
	}
	return failure(j.start(ctx, c, p, respond.Lasts, o.origin()))
}

func (j *judge) undo(ctx context.Context, c *incident, o *order) *limiter.Error {
	own, _, _ := j.running(o.ID, c.GetDomain())
	if was := c.GetProposal().GetState(); len(own) == 0 && was != applied && was != undone {
		return refusal("incident %s has no active response: `weir security list` shows its state", o.ID)
	}
	if _, err := j.end(ctx, own, o.origin()); err != nil {
		return failure(err)
	}
	j.mark(c, undone)
	return nil
}

func (j *judge) dismiss(ctx context.Context, c *incident, o *order) *limiter.Error {
	record := chain.Record{
		Actor: o.Actor, Action: "incident.dismiss", Object: c.GetDomain() + "/" + o.ID, Before: c.GetState(), After: Dismissed,
		Reason: o.Reason,
	}
	return failure(j.cfg.Recorder.Do(ctx, record, func() error {
		own, _, _ := j.running(o.ID, c.GetDomain())
		if _, err := j.end(ctx, own, o.origin()); err != nil {
			return err
		}
		if was := c.GetProposal().GetState(); was == applied || was == respond.Proposed {
			j.mark(c, Ended)
		}
		q := quieting{c.subjects(), j.now.Add(quietFor)}
		if c.found != nil {
			q.subjects = c.found.Subjects
		}
		if d := j.admit(c.GetDomain()); d != nil && len(d.quiet) < maxIncidents {
			d.quiet = append(d.quiet, q)
		}
		c.State, c.found, j.quiet[o.ID] = Dismissed, nil, q.until
		j.cfg.Logger.Info("incident dismissed as a false alarm", "incident", o.ID, "domain", c.GetDomain())
		return nil
	}))
}

func notFound(id string) *limiter.Error {
	return &limiter.Error{Code: limiter.NotFound, Message: fmt.Sprintf("there is no incident %.32q: `weir security list` shows their ids", id)}
}

func refusal(format string, args ...any) *limiter.Error {
	return &limiter.Error{Code: conflict, Message: fmt.Sprintf(format, args...)}
}

// failure classes the error of a change, which may be nil.
func failure(err error) *limiter.Error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errNoRoom), errors.Is(err, state.ErrInvalid):
		return refusal("%v", err)
	}
	return &limiter.Error{Code: limiter.Shed, Message: err.Error()}
}
