package dashboard

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// policyActor is the author of changes while auth is off. Otherwise the store puts the caller in its place.
const policyActor = "dashboard"

// maxPolicyForm is the most bytes of a form: a document, the carriage returns that a browser adds, and a reason.
const maxPolicyForm = bounds.MaxDocument + 1<<20

// firstDocument is what the editor offers for a domain without policies.
const firstDocument = `domain: %q
policies:
  - name: per-user
    mode: shadow # only reports; remove this line to enforce
    key: [user]
    limits:
      - algorithm: token_bucket
        rate: 100/m
`

// A changeForm is the state of an edit or a rollback.
type changeForm struct {
	Version uint64 // the change is refused if the domain has changed after it
	Reason  string
	Change  *changeView // the plan; nil if there is nothing to apply
	Impacts []policyImpact
	Same    bool // the change would leave the text as it is

	Followed string // see request.followed
	Refusal  string
	Problems []textProblem
	Conflict *changeConflict

	Text    string // of an edit
	Planned string // the hash of the text that Change is the plan of
	To      uint64 // of a rollback
}

// A textProblem is a fault of the text, with the line that has it.
type textProblem struct {
	*weirv1.DocumentProblem
	Source string
}

// A changeConflict is what others did since the form was opened.
type changeConflict struct {
	Newest  *weirv1.Document // nil if they removed all policies
	Version uint64
	Diff    excerpt
}

func checkDomain(name string) error {
	if !isDomain(name) {
		return watch.Invalid("domain", "%.80q is no name: use %s, or * for all domains", name, bounds.NameRule)
	}
	return nil
}

// loadNewDomain asks for a name, and leads to its editor.
func loadNewDomain(ctx context.Context, q *request) (any, error) {
	form, name := &changeForm{}, strings.TrimSpace(q.Query.Get("domain"))
	if !q.Query.Has("domain") {
		return form, nil
	}
	_, refused := watch.Domains(ctx, name)
	if err := cmp.Or(checkDomain(name), refused); err != nil {
		form.refuse(ctx, q, err)
		return form, nil
	}
	q.redirect(policyPath(name) + "/~edit")
	return nil, nil
}

func loadEditor(ctx context.Context, q *request) (any, error) {
	domain := q.PathDomain()
	if err := checkDomain(domain); err != nil {
		return nil, err
	}
	q.Title = "Edit " + domain
	doc, version, err := q.newestDocument(ctx)
	return &changeForm{Version: version, Text: cmp.Or(doc.GetText(), fmt.Sprintf(firstDocument, domain)), Followed: q.followed(ctx)}, err
}

// followed says why the path's domain cannot be changed by hand. It returns "" unless the domain follows files.
func (q *request) followed(ctx context.Context) string {
	if err := q.cfg.Followed(ctx, []string{q.PathDomain()}); err != nil {
		return sentence(err.Error())
	}
	return ""
}

// readChangeForm reads the fields that edits and rollbacks share.
func (q *request) readChangeForm() (*changeForm, error) {
	if err := checkDomain(q.PathDomain()); err != nil {
		return nil, err
	}
	version := cmp.Or(q.form.Get("onto"), q.form.Get("version"))
	if version == "" {
		return nil, watch.Invalid("version", "is missing: open the form again")
	}
	form := &changeForm{Reason: strings.TrimSpace(q.form.Get("reason"))}
	number, err := wholeNumber("version", version)
	form.Version = number
	return form, err
}

var errLongText = &limiter.Error{Code: problem.TooLarge, Message: "a document has at most 4 MiB: go back, and shorten the text"}

var errNoReason = watch.Invalid("reason", "is missing: say why you make the change, for the history")

// postEditor plans the text. It applies the text if it is asked to, and if the user has seen the plan of that text.
func postEditor(ctx context.Context, q *request) (any, error) {
	form, err := q.readChangeForm()
	if err != nil {
		return nil, err
	}
	q.Title = "Edit " + q.PathDomain()
	form.Text = lineFeeds(q.form.Get("text"))
	if len(form.Text) > bounds.MaxDocument {
		return nil, errLongText
	}
	form.Planned = fmt.Sprintf("%x", sha256.Sum256([]byte(form.Text)))
	change := func(dryRun bool) (*weirv1.ApplyPoliciesResponse, error) {
		return q.cfg.Admin.ApplyPolicies(ctx, &weirv1.ApplyPoliciesRequest{
			Documents: []*weirv1.Document{{Domain: q.PathDomain(), Text: form.Text}},
			DryRun:    dryRun, IfVersion: &form.Version, Actor: policyActor, ChangeReason: form.Reason,
		})
	}
	step := q.form.Get("step")
	if !form.plan(ctx, q, form.Text, change) || step != "apply" && step != "rollout" {
		return form, nil
	}
	if q.form.Get("planned") != form.Planned {
		form.Refusal = "You changed the text after the plan. Read the new plan, then apply."
		return form, nil
	}
	if step == "rollout" {
		return form.rollOut(ctx, q)
	}
	return form.apply(ctx, q, change)
}

// rolloutStep is how long a stage of a rollout from the editor lasts.
const rolloutStep = 5 * time.Minute

// rollOut is apply for a change that is to reach the keys in stages.
func (f *changeForm) rollOut(ctx context.Context, q *request) (any, error) {
	_, err := q.cfg.Admin.StartRollout(ctx, &weirv1.StartRolloutRequest{
		Documents: []*weirv1.Document{{Domain: q.PathDomain(), Text: f.Text}},
		StepNanos: int64(rolloutStep), IfVersion: &f.Version, Actor: policyActor, ChangeReason: f.Reason,
	})
	if err != nil {
		f.refuse(ctx, q, err)
		return f, nil
	}
	return q.finish(policyPath(q.PathDomain()), result{})
}

func loadRollback(ctx context.Context, q *request) (any, error) {
	_, version, err := q.newestDocument(ctx)
	if err != nil {
		return nil, err
	}
	return (&changeForm{Version: version}).rollBack(ctx, q)
}

func postRollback(ctx context.Context, q *request) (any, error) {
	form, err := q.readChangeForm()
	if err != nil {
		return nil, err
	}
	return form.rollBack(ctx, q)
}

// rollBack plans a rollback to the version in the address, and makes it if the form was posted.
func (f *changeForm) rollBack(ctx context.Context, q *request) (_ any, err error) {
	if f.To, err = wholeNumber("to", q.Query.Get("to")); err != nil {
		return nil, err
	}
	if f.To == 0 || f.To == q.candidateVersion(ctx) {
		return nil, watch.Invalid("to", "names no document that was ever active: choose a version on the domain's page")
	}
	wanted, err := q.documentAt(ctx, f.To)
	if err != nil {
		return nil, err
	}
	q.Title = fmt.Sprintf("Roll %s back to version %d", q.PathDomain(), f.To)
	change := func(dryRun bool) (*weirv1.ApplyPoliciesResponse, error) {
		return q.cfg.Admin.Rollback(ctx, &weirv1.RollbackRequest{
			Domain: q.PathDomain(), To: f.To, DryRun: dryRun, IfVersion: &f.Version, Actor: policyActor, ChangeReason: f.Reason,
		})
	}
	if !f.plan(ctx, q, wanted.GetText(), change) || q.r.Method != http.MethodPost {
		return f, nil
	}
	return f.apply(ctx, q, change)
}

// A changeCall plans or makes a change.
type changeCall func(dryRun bool) (*weirv1.ApplyPoliciesResponse, error)

// plan fills in what becomes of the domain if it gets a text. It reports whether there is something to apply.
func (f *changeForm) plan(ctx context.Context, q *request, text string, change changeCall) bool {
	newest, _, err := q.newestDocument(ctx)
	if f.Same = err == nil && newest != nil && lineFeeds(newest.GetText()) == lineFeeds(text); f.Same {
		return false
	}
	var planned *weirv1.ApplyPoliciesResponse
	if err == nil {
		planned, err = change(true)
	}
	if err != nil {
		f.refuse(ctx, q, err)
		return false
	}
	if f.Same = newest == nil && len(planned.GetPlan()) == 0; !f.Same {
		f.Change = changeViewOf(planned.GetPlan(), planned.GetWarnings(), diffOf(newest.GetText(), text, 0))
		f.Impacts = impactsOf(ctx, q, text, planned.GetPlan())
	}
	return !f.Same
}

// apply makes the change and leads to the domain's page. It returns the form if the change is refused.
func (f *changeForm) apply(ctx context.Context, q *request, change changeCall) (any, error) {
	if f.Reason == "" {
		f.refuse(ctx, q, errNoReason)
		return f, nil
	}
	made, err := change(false)
	if err != nil {
		f.refuse(ctx, q, err)
		return f, nil
	}
	return q.finish(policyPath(q.PathDomain())+"?done="+strconv.FormatUint(made.GetPolicyVersion(), 10), result{})
}

// refuse fills in why a change is not made.
func (f *changeForm) refuse(ctx context.Context, q *request, err error) {
	e := errorOf(err)
	q.Status, f.Refusal = problem.HTTPStatus(e), sentence(printable.Cut(e.Error(), lineWidth))
	for _, detail := range status.Convert(err).Details() {
		if p, ok := detail.(*weirv1.DocumentProblem); ok {
			source := strings.TrimSpace(linesOf(f.Text, int(p.GetLine()), int(p.GetLine())+1))
			f.Problems = append(f.Problems, textProblem{p, printable.Cut(source, 200)})
		}
	}
	if e.Code != problem.Stale {
		return
	}
	newest, version, err := q.newestDocument(ctx)
	if q.optional(err); err != nil || version <= f.Version { // this node has not heard of their change yet
		return
	}
	f.Change, f.Conflict = nil, &changeConflict{Newest: newest, Version: version}
	if edited, err := q.documentAt(ctx, f.Version); err == nil { // its text may not be kept
		f.Conflict.Diff = diffOf(edited.GetText(), newest.GetText(), 0)
	}
}

// linesOf returns the lines of a text from one number up to another, which is left out.
func linesOf(text string, from, to int) string {
	var b strings.Builder
	number := 0
	for line := range strings.Lines(text) {
		if number++; number >= to {
			break
		}
		if number >= from {
			b.WriteString(line)
		}
	}
	return b.String()
}
