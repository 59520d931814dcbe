package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/rollout"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Rollouts shows and moves rollouts, as [rollout.Steerer] does.
type Rollouts interface {
	List(ctx context.Context, domain string) []*weirv1.Rollout
	Move(ctx context.Context, in *weirv1.MoveRolloutRequest) (*weirv1.MoveRolloutResponse, error)
}

// StartRollout starts a rollout of each document that changes something, or plans that.
func (a *Admin) StartRollout(ctx context.Context, in *weirv1.StartRolloutRequest) (*weirv1.ApplyPoliciesResponse, error) {
	out, bad := a.startRollout(ctx, in)
	if bad != nil {
		return nil, a.refusal(bad, candidatesOf(in))
	}
	return out, nil
}

func (a *Admin) startRollout(ctx context.Context, in *weirv1.StartRolloutRequest) (*weirv1.ApplyPoliciesResponse, *limiter.Error) {
	change := candidatesOf(in)
	if refused := confineDocuments(ctx, change.Documents); refused != nil {
		return nil, refused
	}
	terms, err := rollout.ParseTerms(in)
	switch {
	case err != nil:
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Message: err.Error()}
	case len(in.GetDocuments()) == 0:
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "documents", Message: "there are none: send the documents to roll out"}
	case strings.TrimSpace(in.GetChangeReason()) == "" && !in.GetDryRun():
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "change_reason", Message: "is missing: say what the rollout is for, for the history"}
	case in.GetCanary() != "" && a.cfg.Table().Find(in.GetCanary()) < 0:
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "canary", Message: fmt.Sprintf("%.64q is no member: `weir cluster members` lists them", in.GetCanary())}
	}
	usage, bad := usageOf(in.GetUsage())
	if bad != nil {
		return nil, bad
	}
	change.Usage, change.Rollout, change.Force = usage, terms, in.GetForce()
	return a.change(ctx, *change, in.GetDryRun())
}

// candidatesOf returns the documents and the origin of a rollout as a change.
func candidatesOf(in *weirv1.StartRolloutRequest) *policystore.Change {
	return changeFrom(&weirv1.ApplyPoliciesRequest{Documents: in.GetDocuments(), IfVersion: in.IfVersion, Actor: in.GetActor(), ChangeReason: in.GetChangeReason()})
}

// ListRollouts returns the newest rollout of each domain.
func (a *Admin) ListRollouts(ctx context.Context, in *weirv1.ListRolloutsRequest) (*weirv1.ListRolloutsResponse, error) {
	rollouts, bad := a.rollouts(ctx, in.GetDomain())
	if bad != nil {
		return nil, problem.Status(bad)
	}
	return &weirv1.ListRolloutsResponse{Rollouts: rollouts}, nil
}

func (a *Admin) rollouts(ctx context.Context, domain string) ([]*weirv1.Rollout, *limiter.Error) {
	wanted, refused := listed(ctx, domain)
	if refused != nil {
		return nil, refused
	}
	return kept(a.cfg.Rollouts.List(ctx, domain), func(r *weirv1.Rollout) bool { return wanted(r.GetDomain()) }), nil
}

// MoveRollout steps, promotes or aborts a rollout.
func (a *Admin) MoveRollout(ctx context.Context, in *weirv1.MoveRolloutRequest) (*weirv1.MoveRolloutResponse, error) {
	out, bad := a.moveRollout(ctx, in)
	if bad != nil {
		return nil, problem.Status(bad)
	}
	return out, nil
}

func (a *Admin) moveRollout(ctx context.Context, in *weirv1.MoveRolloutRequest) (*weirv1.MoveRolloutResponse, *limiter.Error) {
	domain, refused := confine(ctx, in.GetDomain())
	if refused != nil {
		return nil, refused
	}
	if domain != in.GetDomain() {
		in = proto.CloneOf(in)
		in.Domain = domain
	}
	bound, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	out, err := a.cfg.Rollouts.Move(bound, in)
	switch {
	case errors.Is(err, rollout.ErrNone):
		return nil, &limiter.Error{Code: limiter.NotFound, Message: err.Error()}
	case err != nil:
		return nil, changeError(ctx, err)
	}
	return out, nil
}

func (a *Admin) mountRollouts(paths Paths) {
	paths.Handle("/v1/rollouts", map[string]http.HandlerFunc{http.MethodGet: a.getRollouts, http.MethodPost: a.postRollout})
	for _, move := range []weirv1.RolloutMove{weirv1.RolloutMove_ROLLOUT_MOVE_STEP, weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE, weirv1.RolloutMove_ROLLOUT_MOVE_ABORT} {
		paths.Handle("/v1/rollouts/{domain}/"+weirv1.Word(move), map[string]http.HandlerFunc{http.MethodPost: a.postMove(move)})
	}
}

func (a *Admin) getRollouts(w http.ResponseWriter, r *http.Request) {
	query, bad := listingOf(r, nil, []string{"domain"})
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	rollouts, bad := a.rollouts(r.Context(), query.texts["domain"])
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	out := body.OfRollouts(rollouts)
	out.Rollouts, out.NextCursor = pageOf(query, out.Rollouts, func(r body.Rollout) string { return r.Domain })
	problem.WriteJSON(w, http.StatusOK, "application/json", out)
}

// A rolloutBody is the body of POST /v1/rollouts.
type rolloutBody struct {
	changeBody
	Stages      commaList `json:"stages"`
	Step        string    `json:"step"`
	Canary      string    `json:"canary"`
	AbortIf     commaList `json:"abort_if"`
	MinCompared *uint64   `json:"min_compared"`
}

// A commaList is a list as the command line spells it. JSON may also have an array for "canary,25"
// and an object for "deny_ratio=2,errors=1%".
type commaList string

// UnmarshalJSON implements json.Unmarshaler.
func (l *commaList) UnmarshalJSON(b []byte) error {
	var value any
	if err := json.Unmarshal(b, &value); err != nil {
		return err
	}
	var items []string
	switch value := value.(type) {
	case nil:
	case []any:
		for _, item := range value {
			items = append(items, itemText(item))
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			items = append(items, name+"="+itemText(value[name]))
		}
	default:
		items = append(items, fmt.Sprint(value))
	}
	*l = commaList(strings.Join(items, ","))
	return nil
}

// itemText returns an item of a commaList as its author wrote it.
func itemText(item any) string {
	if text, ok := item.(string); ok {
		return text
	}
	text, _ := json.Marshal(item) // it was read from JSON
	return string(text)
}

func (a *Admin) postRollout(w http.ResponseWriter, r *http.Request) {
	var in rolloutBody
	if bad := readWhole(w, r, document.MaxDocument, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	request := &weirv1.StartRolloutRequest{
		Stages: []string{string(in.Stages)}, Canary: in.Canary, AbortIf: string(in.AbortIf), MinCompared: in.MinCompared,
		DryRun: in.DryRun, IfVersion: in.IfVersion, Actor: in.Actor, ChangeReason: in.ChangeReason, Usage: in.Usage, Force: in.Force,
	}
	if in.Step != "" {
		step, err := document.ParseDuration(filetext.Units(in.Step))
		if err != nil {
			problem.Write(w, &limiter.Error{Code: limiter.InvalidArgument, Field: "step", Message: err.Error()})
			return
		}
		request.StepNanos = int64(step)
	}
	for _, d := range in.Documents {
		request.Documents = append(request.Documents, &weirv1.Document{Text: d.Text, File: d.File})
	}
	patient(w)
	got, bad := a.startRollout(r.Context(), request)
	a.answerPlan(w, candidatesOf(request), got, in.DryRun, bad)
}

// A moveBody is the optional body of POST /v1/rollouts/{domain}/step, promote and abort.
type moveBody struct {
	Actor        string `json:"actor"`
	ChangeReason string `json:"change_reason"`
}

func (a *Admin) postMove(move weirv1.RolloutMove) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, texts, bad := queryOf(r, nil, []string{"actor", "change_reason"})
		in := moveBody{Actor: texts["actor"], ChangeReason: texts["change_reason"]}
		if bad == nil && r.ContentLength != 0 {
			bad = problem.ReadJSON(w, r, 64<<10, &in)
		}
		if bad != nil {
			problem.Write(w, bad)
			return
		}
		patient(w)
		got, bad := a.moveRollout(r.Context(), &weirv1.MoveRolloutRequest{Domain: r.PathValue("domain"), Move: move, Actor: in.Actor, ChangeReason: in.ChangeReason})
		if bad != nil {
			problem.Write(w, bad)
			return
		}
		problem.WriteJSON(w, http.StatusOK, "application/json", body.OfMove(got))
	}
}
