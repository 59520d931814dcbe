package dashboard

import (
	"context"
	"net/url"
	"strings"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/attack/rules"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const securityPath = Path + "security"

// What the list of incidents shows at most, so that it stays small.
const (
	incidentCards = 20
	cardSubjects  = 5
)

// An incidentAnswer is something that an operator can do about an incident.
type incidentAnswer struct {
	verb, title, effect string
	call                func(context.Context, *request, *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error)
}

var incidentAnswers = []incidentAnswer{
	{
		"apply", "Apply the response", "The response takes effect at once, and ends by itself within an hour.",
		func(ctx context.Context, q *request, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
			return q.cfg.Watch.ApplyResponse(ctx, in)
		},
	},
	{
		"undo", "Undo the response", "The response ends at once. It is not applied again unless an operator asks.",
		func(ctx context.Context, q *request, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
			return q.cfg.Watch.UndoResponse(ctx, in)
		},
	},
	{
		"dismiss", "Not an attack", "The incident and its response both end, and its subjects raise no alarm for a day.",
		func(ctx context.Context, q *request, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
			return q.cfg.Watch.DismissIncident(ctx, in)
		},
	},
}

func securityPages() []*page {
	one := securityPath + "/{id}"
	pages := []*page{
		{pattern: "GET " + securityPath, title: "Security", call: "GET /v1/incidents", template: "security", load: loadSecurity},
		{pattern: "GET " + one, title: "Incident", call: "GET /v1/incidents/{id}", template: "incident", load: loadIncident},
	}
	for _, a := range incidentAnswers {
		path, call := one+"/"+a.verb, "POST /v1/incidents/{id}/"+a.verb
		pages = append(pages,
			&page{pattern: "GET " + path, title: a.title, call: call, template: "incident_answer", load: a.load},
			&page{pattern: "POST " + path, title: a.title, call: call, template: "incident_answer", load: a.post},
		)
	}
	for _, p := range pages {
		p.section = "Security"
	}
	return pages
}

// An incidentCard is an incident as pages show it.
type incidentCard struct {
	*weirv1.Incident
	Page *request
}

// Name returns the kind in words.
func (c incidentCard) Name() string {
	return strings.TrimSuffix(sentence(strings.ReplaceAll(c.GetKind(), "_", " ")), ".")
}

// Finds returns what the incident's rule looks for.
func (c incidentCard) Finds() string { return rules.Finds(c.GetRule()) }

// Tone returns the class of the severity's colour.
func (c incidentCard) Tone() string {
	switch c.GetSeverity() {
	case "critical":
		return "bad"
	case "warning":
		return "warn"
	}
	return "info"
}

// First returns the subjects that a card names.
func (c incidentCard) First() []*weirv1.IncidentSubject {
	return c.GetSubjects()[:min(len(c.GetSubjects()), cardSubjects)]
}

// More returns how many subjects a card leaves out.
func (c incidentCard) More() int { return len(c.GetSubjects()) - len(c.First()) }

// Accused returns how many clients the incident accuses.
func (c incidentCard) Accused() uint64 {
	clients, _ := render.Accused(c.Incident)
	return clients
}

// Figures returns the evidence without the number of clients.
func (c incidentCard) Figures() []*weirv1.IncidentEvidence {
	_, rest := render.Accused(c.Incident)
	return rest
}

// Figure writes a figure of the evidence.
func (incidentCard) Figure(v float64) string { return render.Figure(v) }

type incidentList struct {
	Cards  []incidentCard
	More   bool   // older incidents are left out
	Judged bool   // requests have been judged
	Off    string // why this node looks for no attacks
}

func loadSecurity(ctx context.Context, q *request) (any, error) {
	list, err := q.cfg.Watch.ListIncidents(ctx, &weirv1.ListIncidentsRequest{
		Domain: q.Query.Get("domain"), Kind: q.Query.Get("kind"), Limit: incidentCards + 1,
	})
	if err != nil {
		if e := errorOf(err); e.Code == problem.Conflict {
			return &incidentList{Off: sentence(e.Error())}, nil
		}
		return nil, err
	}
	q.missing(list.GetMissing())
	all := list.GetIncidents()
	v := &incidentList{More: len(all) > incidentCards, Judged: list.GetJudged() != nil}
	for _, incident := range all[:min(len(all), incidentCards)] {
		v.Cards = append(v.Cards, incidentCard{incident, q})
	}
	return v, nil
}

func loadIncident(ctx context.Context, q *request) (any, error) {
	incident, err := q.cfg.Watch.Incident(ctx, q.r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return incidentCard{incident, q}, nil
}

// openAlarms returns how many alarms are open, and 0 if this node looks for no attacks.
func openAlarms(ctx context.Context, q *request, domain string) (n int) {
	list, _ := q.cfg.Watch.ListIncidents(ctx, &weirv1.ListIncidentsRequest{Domain: domain, Open: true})
	for _, incident := range list.GetIncidents() {
		if incident.GetSeverity() != "info" {
			n++
		}
	}
	return n
}

// An answerForm asks whether an incident is to be answered.
type answerForm struct {
	Card                          incidentCard
	Verb, Effect, Reason, Problem string
}

func (a incidentAnswer) form(ctx context.Context, q *request) (*answerForm, error) {
	incident, err := q.cfg.Watch.Incident(ctx, q.r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	if a.verb == "apply" {
		q.warnOfManualChange()
	}
	return &answerForm{Card: incidentCard{incident, q}, Verb: a.verb, Effect: a.effect}, nil
}

func (a incidentAnswer) load(ctx context.Context, q *request) (any, error) { return a.form(ctx, q) }

func (a incidentAnswer) post(ctx context.Context, q *request) (any, error) {
	form, err := a.form(ctx, q)
	if err != nil {
		return nil, err
	}
	form.Reason = strings.TrimSpace(q.form.Get("reason"))
	id := form.Card.GetId()
	if _, err := a.call(ctx, q, &weirv1.AnswerIncidentRequest{Id: id, Actor: policyActor, ChangeReason: form.Reason}); err != nil {
		form.Problem = q.refusal(err)
		return form, nil
	}
	return q.finish(securityPath+"/"+url.PathEscape(id), result{})
}
