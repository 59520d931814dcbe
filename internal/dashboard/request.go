package dashboard

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch"
)

// A request is one visit of a page. Templates use its exported fields and methods.
type request struct {
	*Dashboard
	w    http.ResponseWriter
	r    *http.Request
	page *page
	pass access.Pass
	hold admission.Hold // see reserve

	form     url.Values // the posted fields; nil if none were read
	token    string     // of the forms that the response has
	finished outcome    // see finish
	Result   *result    // of the change that has led to the page, or nil

	Visitor *visitor // nil without a credential that works
	Title   string
	Query   url.Values
	Window  watch.Window
	Notices []string // warnings above the page
	Status  int
	// Live is set while the page is loaded for its stream, which needs its live regions alone.
	Live bool
	// Since is the time from which the counts of the page are complete; zero if they cover the window.
	Since   time.Time
	partial bool // a member or a service did not answer
	// counting guards Notices, Since and partial while several questions are asked at once.
	counting sync.Mutex
}

func (d *Dashboard) newRequest(w http.ResponseWriter, r *http.Request, p *page) *request {
	query := r.URL.Query()
	// Pages show a policy as DOMAIN/NAME, so that is what people type.
	if domain, name, ok := strings.Cut(strings.TrimSpace(query.Get("policy")), "/"); ok && isDomain(domain) {
		query.Set("domain", domain)
		query.Set("policy", name)
	}
	return &request{Dashboard: d, w: w, r: r, page: p, Title: p.title, Query: query, Status: http.StatusOK}
}

// admit checks the caller's rights to the page, and reads the window.
func (q *request) admit(call *access.Call) (err error) {
	pass, refused := call.Admit(q.r.Context(), q.Visitor.credentials)
	if q.pass = pass; refused != nil {
		return refused
	}
	if domain := q.PathDomain(); domain != "" {
		if _, refused := limiter.Confine(q.Caller(), domain); refused != nil {
			return refused
		}
	}
	if windows := q.page.windows; len(windows) > 0 {
		q.Window, err = watch.ParseWindow(q.Query.Get("window"), watch.TenMinutes, windows[len(windows)-1])
	}
	return err
}

// context returns ctx with the caller and the request.
func (q *request) context(ctx context.Context) context.Context {
	return context.WithValue(q.pass.Context(ctx), requestKey{}, q)
}

// Caller returns who asks; nil if nobody was admitted.
func (q *request) Caller() *auth.Caller { return q.pass.Caller() }

// May reports whether the caller may make an API call besides that of the page.
func (q *request) May(call string) bool { return q.MayIn(call, "") }

// MayIn is May for a call in one domain.
func (q *request) MayIn(call, domain string) bool {
	return q.Visitor != nil && access.PermitsIn(&q.Visitor.Caller, call, domain)
}

// Unwatched reports whether the node counts nothing, so that an empty table says nothing about the traffic.
func (q *request) Unwatched() bool { return q.cfg.Watch.Off() }

// Unknown returns what an empty table says if its data is missing, and "" if there really was nothing.
func (q *request) Unknown() string {
	switch {
	case q.Unwatched():
		return "Nothing is counted."
	case q.partial:
		return "This is unknown, because some responses are missing."
	}
	return ""
}

// Now returns the node's time.
func (q *request) Now() time.Time { return time.Unix(0, q.cfg.Clock.Now()) }

// Date returns the time by the corrected clock, which end dates follow.
func (q *request) Date() time.Time { return time.Unix(0, clock.Dates(q.cfg.Clock).Now()) }

// notice adds a warning above the page, once.
func (q *request) notice(text string) {
	if !slices.Contains(q.Notices, text) {
		q.Notices = append(q.Notices, text)
	}
}

// Stateless reports whether the cluster is stateless.
func (q *request) Stateless() bool { return q.cfg.Stateless }

// warnOfManualChange says that a stateless cluster may forget a change. It is for pages that do not have the response to
// the change, whose warnings say the same.
func (q *request) warnOfManualChange() {
	if q.cfg.Stateless {
		q.notice(sentence(stateless.ManualChangeWarning))
	}
}

// optional turns the error of a part that the page can do without into a notice.
func (q *request) optional(err error) {
	if err != nil {
		q.partial = true
		q.notice(sentence(errorOf(err).Error()))
	}
}

// missing tells of members that did not answer.
func (q *request) missing(members []string) {
	if len(members) > 0 {
		q.partial = true
		q.notice("No response from " + strings.Join(members, ", ") + ": the checks received there are missing.")
	}
}

// With returns the address of the page with some parameters changed. An empty value removes one.
func (q *request) With(pairs ...string) string {
	query := url.Values{}
	for name := range q.Query {
		if value := q.Query.Get(name); value != "" && name != "cursor" && name != sentParameter && name != againParameter {
			query.Set(name, value)
		}
	}
	return address(q.r.URL.EscapedPath(), query, pairs)
}

// Link returns the address of another page with parameters, and with the window if one was chosen.
func (q *request) Link(path string, pairs ...string) string {
	query := url.Values{}
	if chosen, err := watch.ParseWindow(q.Query.Get("window"), watch.Window{}, watch.Week); chosen == watch.Week {
		query.Set("window", watch.Day.Name) // not every page has a week
	} else if err == nil && chosen.Name != "" {
		query.Set("window", chosen.Name)
	}
	return address(path, query, pairs)
}

func address(path string, query url.Values, pairs []string) string {
	for pair := range slices.Chunk(pairs, 2) {
		if query.Del(pair[0]); pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return strings.TrimSuffix(path+"?"+query.Encode(), "?")
}

// errorOf classes the error of a service, which may be one of gRPC.
func errorOf(err error) *limiter.Error {
	if s, ok := status.FromError(err); ok {
		return &limiter.Error{Code: limiter.Code(s.Code()), Message: s.Message()}
	}
	return problem.Of(err)
}

// into returns a function that asks a question and stores its answer.
func into[Q, A any](ctx context.Context, answer *A, call func(context.Context, Q) (A, error), question Q) func() error {
	return func() (err error) {
		*answer, err = call(ctx, question)
		return err
	}
}

// together asks optional questions at once, so that a slow member delays the page once.
func (q *request) together(questions ...func() error) {
	errs := make([]error, len(questions))
	var wg sync.WaitGroup
	for i, ask := range questions {
		wg.Go(func() { errs[i] = ask() })
	}
	wg.Wait()
	for _, err := range errs {
		q.optional(err)
	}
}
