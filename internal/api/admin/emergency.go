package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/active"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// StartEmergency starts an emergency.
func (a *Admin) StartEmergency(ctx context.Context, in *weirv1.StartEmergencyRequest) (*weirv1.StartEmergencyResponse, error) {
	version, err := a.startEmergency(ctx, in)
	if err != nil {
		return nil, problem.Status(err)
	}
	return &weirv1.StartEmergencyResponse{PolicyVersion: version, Warnings: a.statelessWarnings()}, nil
}

func (a *Admin) startEmergency(ctx context.Context, in *weirv1.StartEmergencyRequest) (uint64, *limiter.Error) {
	if in.GetChangeReason() == "" {
		return 0, &limiter.Error{Code: limiter.InvalidArgument, Field: "change_reason", Message: "is missing: say what the emergency is, for the history"}
	}
	var docs []policystore.Document
	for _, d := range in.GetDocuments() {
		docs = append(docs, policystore.Document{Domain: d.GetDomain(), Text: d.GetText(), File: d.GetFile()})
	}
	change, err := active.StartEmergency(in.GetName(), time.Duration(in.GetForNanos()), docs, in.GetBypass())
	if err != nil {
		return 0, changeError(ctx, err)
	}
	change.Actor, change.Reason = in.GetActor(), in.GetChangeReason()
	return a.applyEmergency(ctx, change)
}

func (a *Admin) applyEmergency(ctx context.Context, change policystore.Change) (uint64, *limiter.Error) {
	if refused := a.confineEmergency(ctx, change.Emergency); refused != nil {
		return 0, refused
	}
	if bad := a.awaitStart(ctx); bad != nil {
		return 0, bad
	}
	bound, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := a.cfg.Policies.Apply(bound, change)
	if err != nil {
		return 0, changeError(ctx, err)
	}
	return uint64(result.PolicyVersion), nil
}

// EndEmergency ends an emergency.
func (a *Admin) EndEmergency(ctx context.Context, in *weirv1.EndEmergencyRequest) (*weirv1.EndEmergencyResponse, error) {
	version, err := a.endEmergency(ctx, in)
	if err != nil {
		return nil, problem.Status(err)
	}
	return &weirv1.EndEmergencyResponse{PolicyVersion: version}, nil
}

func (a *Admin) endEmergency(ctx context.Context, in *weirv1.EndEmergencyRequest) (uint64, *limiter.Error) {
	change := active.EndEmergency(in.GetName())
	change.Actor, change.Reason = in.GetActor(), in.GetChangeReason()
	return a.applyEmergency(ctx, change)
}

// ListEmergencies returns the emergencies that have not ended.
func (a *Admin) ListEmergencies(ctx context.Context, _ *weirv1.ListEmergenciesRequest) (*weirv1.ListEmergenciesResponse, error) {
	out := &weirv1.ListEmergenciesResponse{}
	now := new(a.cfg.Limiter.Facts()).Date()
	for _, e := range a.cfg.Policies.State().Emergencies {
		if own := ownEmergency(e.GetEmergency(), visible(ctx)); own.GetUntilNanos() > now {
			out.Emergencies = append(out.Emergencies, own)
		}
	}
	return out, nil
}

func (a *Admin) mountEmergencies(paths Paths) {
	paths.Handle("/v1/emergencies", map[string]http.HandlerFunc{http.MethodGet: a.getEmergencies, http.MethodPost: a.postEmergency})
	paths.Handle("/v1/emergencies/{name}", map[string]http.HandlerFunc{http.MethodDelete: a.deleteEmergency})
}

func (a *Admin) getEmergencies(w http.ResponseWriter, r *http.Request) {
	query, bad := listingOf(r, nil, nil)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	got, err := a.ListEmergencies(r.Context(), nil)
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	out := body.OfEmergencies(got)
	out.Emergencies, out.NextCursor = pageOf(query, out.Emergencies, func(e body.Emergency) string { return e.Name })
	problem.WriteJSON(w, http.StatusOK, "application/json", out)
}

// An emergencyBody is the body of POST /v1/emergencies.
type emergencyBody struct {
	Name      string `json:"name"`
	Documents []struct {
		Text string `json:"text"`
		File string `json:"file"`
	} `json:"documents"`
	Bypass       []string `json:"bypass"`
	For          string   `json:"for"`
	Actor        string   `json:"actor"`
	ChangeReason string   `json:"change_reason"`
}

func (a *Admin) postEmergency(w http.ResponseWriter, r *http.Request) {
	var in emergencyBody
	bad := readWhole(w, r, 1<<20, &in)
	lasts, err := document.ParseDuration(filetext.Units(in.For))
	if bad == nil && err != nil {
		bad = &limiter.Error{Code: limiter.InvalidArgument, Field: "for", Message: err.Error()}
	}
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	request := &weirv1.StartEmergencyRequest{Name: in.Name, Bypass: in.Bypass, ForNanos: int64(lasts), Actor: in.Actor, ChangeReason: in.ChangeReason}
	for _, d := range in.Documents {
		request.Documents = append(request.Documents, &weirv1.Document{Text: d.Text, File: d.File})
	}
	patient(w)
	a.answerVersion(w)(a.startEmergency(r.Context(), request))
}

func (a *Admin) deleteEmergency(w http.ResponseWriter, r *http.Request) {
	_, texts, bad := queryOf(r, nil, []string{"actor", "change_reason"})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	patient(w)
	a.answerVersion(w)(a.endEmergency(r.Context(), &weirv1.EndEmergencyRequest{Name: r.PathValue("name"), Actor: texts["actor"], ChangeReason: texts["change_reason"]}))
}

// answerVersion answers with the version that a change made, or why it made none.
func (a *Admin) answerVersion(w http.ResponseWriter) func(uint64, *limiter.Error) {
	return func(version uint64, bad *limiter.Error) {
		if bad != nil {
			problem.Write(w, bad)
			return
		}
		problem.WriteJSON(w, http.StatusOK, "application/json", map[string]uint64{"policy_version": version})
	}
}
