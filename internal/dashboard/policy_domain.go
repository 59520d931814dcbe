package dashboard

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/dashboard/chart"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	versionsAPage = 15
	versionMarks  = 10 // the most on a chart
)

type domainPage struct {
	Table    *policyTable
	Chart    *chart.Chart     // nil for domain *, since no check names it
	Editable bool             // the caller may give the domain a document
	Followed string           // see request.followed
	Document *weirv1.Document // nil if it has none
	Text     excerpt
	Versions []versionRow
	Older    string // the address of more versions
	Done     *weirv1.Revision
}

// A versionRow is one change of a domain.
type versionRow struct {
	*weirv1.Revision
	Current, MayRollBack bool
}

// What returns the kind of the change in a word or two.
func (v versionRow) What() string {
	if v.GetKind() == weirv1.ChangeKind_CHANGE_KIND_ROLLBACK {
		return fmt.Sprintf("rollback to %d", v.GetRollbackTo())
	}
	if plan := v.GetPlan(); v.GetKind() == weirv1.ChangeKind_CHANGE_KIND_ROLLOUT && len(plan) > 0 {
		move, _, _ := strings.Cut(plan[0], " ") // start, step, promote or abort
		return move + " rollout"
	}
	return strings.ToLower(strings.TrimPrefix(v.GetKind().String(), "CHANGE_KIND_"))
}

// Why returns the start of the reason.
func (v versionRow) Why() string { return printable.Cut(v.GetChangeReason(), 300) }

func loadDomain(ctx context.Context, q *request) (any, error) {
	domain := q.PathDomain()
	table, err := q.policyTable(ctx, domain)
	if err != nil {
		return nil, err
	}
	q.Title = printable.Cut(printable.Text(domain), 2*bounds.MaxName)
	d := &domainPage{Table: table, Editable: q.MayEdit() && isDomain(domain)}
	if domain != document.Global {
		d.Chart = rateChart(table.stats, q.Now(), q.versionEvents(ctx)...)
	}
	if q.Live {
		return d, nil
	}
	if d.Document, _, err = q.newestDocument(ctx); err != nil {
		return nil, err
	}
	if d.Editable {
		d.Followed = q.followed(ctx)
		d.Editable = d.Followed == ""
	}
	d.Text = excerptOf(d.Document.GetText(), 1)
	return d, d.addVersions(ctx, q)
}

func isDomain(name string) bool { return bounds.IsName(name) || name == document.Global }

func (d *domainPage) addVersions(ctx context.Context, q *request) error {
	before, err := wholeNumber("before", q.Query.Get("before"))
	if err != nil {
		return err
	}
	history, err := q.cfg.Admin.GetHistory(ctx, &weirv1.GetHistoryRequest{
		Domain: q.PathDomain(), Before: before, Limit: versionsAPage, WithoutRecords: true,
	})
	if err != nil {
		return err
	}
	candidate := q.candidateVersion(ctx)
	for _, r := range history.GetChanges() {
		row := versionRow{Revision: r, Current: r.GetVersion() == d.Document.GetVersion()}
		row.MayRollBack = r.GetTextKept() && !row.Current && r.GetVersion() != candidate && d.Followed == "" &&
			q.MayIn(rollBackPolicies, q.PathDomain())
		d.Versions = append(d.Versions, row)
		if q.Query.Get("done") == strconv.FormatUint(r.GetVersion(), 10) {
			d.Done = r
		}
	}
	if history.GetNext() != 0 {
		d.Older = q.With("before", strconv.FormatUint(history.GetNext(), 10), "done", "") + "#versions"
	}
	return nil
}

// versionEvents returns the newest changes of the path's domain, the oldest first. Changes of records are left out.
func (q *request) versionEvents(ctx context.Context) (events []chart.Event) {
	history, err := q.cfg.Admin.GetHistory(ctx, &weirv1.GetHistoryRequest{Domain: q.PathDomain(), WithoutRecords: true})
	q.optional(err)
	for _, r := range history.GetChanges() {
		text := strings.TrimSuffix(fmt.Sprintf("version %d: %s", r.GetVersion(), printable.Cut(r.GetChangeReason(), 40)), ": ")
		if events = append(events, chart.Event{Time: time.Unix(0, r.GetTimeNanos()), Text: text}); len(events) == versionMarks {
			break
		}
	}
	slices.Reverse(events)
	return events
}

// candidateVersion returns the version that started the newest rollout of the path's domain, 0 if it had none.
// The text of that version is the candidate, which was not the domain's document then.
func (q *request) candidateVersion(ctx context.Context) uint64 {
	rollouts, err := q.cfg.Admin.ListRollouts(ctx, &weirv1.ListRolloutsRequest{Domain: q.PathDomain()})
	if err != nil || len(rollouts.GetRollouts()) == 0 {
		return 0
	}
	return rollouts.GetRollouts()[0].GetVersion()
}

// documentAt returns the document of the path's domain at a version, nil if it had none.
func (q *request) documentAt(ctx context.Context, version uint64) (*weirv1.Document, error) {
	if version == 0 {
		return nil, nil
	}
	found, err := q.cfg.Admin.GetPolicies(ctx, &weirv1.GetPoliciesRequest{Domain: q.PathDomain(), Version: version})
	if err == nil {
		doc := found.GetDocuments()[0]
		return doc, q.reserve(int64(len(doc.GetText())))
	}
	// A version that is unknown or not kept is NotFound too, but names no field.
	if e := errorOf(err); e.Code == limiter.NotFound && strings.HasPrefix(e.Message, "domain: ") {
		return nil, nil
	}
	return nil, err
}

// newestDocument returns the stored document of the path's domain, nil if it has none, and a version at which
// it is the newest. The one in force may differ: it is older in a quarantine, and emergencies add to its text.
func (q *request) newestDocument(ctx context.Context) (doc *weirv1.Document, version uint64, err error) {
	history, err := q.cfg.Admin.GetHistory(ctx, &weirv1.GetHistoryRequest{Domain: q.PathDomain(), Limit: 1})
	if err != nil {
		return nil, 0, err
	}
	version = uint64(q.cfg.Policies().Version)
	for _, r := range history.GetChanges() {
		version = max(version, r.GetVersion())
		if r.GetKind() == weirv1.ChangeKind_CHANGE_KIND_ROLLOUT && version == q.candidateVersion(ctx) {
			version--
		}
	}
	doc, err = q.documentAt(ctx, version)
	if err != nil && errorOf(err).Code == limiter.NotFound { // the domain never had policies
		err = nil
	}
	return doc, version, err
}

// serveDocument answers with the whole text of a version.
func serveDocument(ctx context.Context, q *request) (any, error) {
	version, err := wholeNumber("version", q.Query.Get("version"))
	if err != nil {
		return nil, err
	}
	var doc *weirv1.Document
	if version == 0 {
		doc, _, err = q.newestDocument(ctx)
	} else {
		doc, err = q.documentAt(ctx, version)
	}
	if err != nil {
		return nil, err
	}
	if doc == nil {
		return nil, &limiter.Error{Code: limiter.NotFound, Message: "the domain has no text at this version: its page lists the versions"}
	}
	q.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	q.w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = io.WriteString(q.w, doc.GetText()) // an error means that the browser has disconnected
	return nil, nil
}
