// Package dashboard serves the web pages at /ui/.
//
// The server renders every page, so all of them work without script. With script, a tab opens one event stream
// on the address of its page. The server then renders the page's live regions every second, and sends those that
// have changed. A page asks the same services as the API does, under the rule of the call that it stands for.
package dashboard

import (
	"context"
	"io/fs"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/authapi"
	"github.com/weir-io/weir/internal/api/watchapi"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/login"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
)

// Path is where the dashboard begins.
const Path = "/ui/"

// Config is what a Dashboard is made of.
type Config struct {
	NodeID   string
	Version  string
	Limiter  *limiter.Limiter
	Gate     *admission.Gate
	Records  func() *records.Table // clients and lists
	Guard    *access.Guard
	Provider *login.CodeFlow // nil unless people log in through an OpenID provider
	Watch    *watchapi.Service
	Admin    *admin.Admin
	Policies func() *policy.Snapshot // those in force
	Clock    clock.Clock
	Logger   *slog.Logger
	Shed     *shed.Counts
	Manual   fs.FS // nil = redirect to the manual on the web

	// Stateless is set if the cluster may start over. It then has no principals, and may forget manual changes.
	Stateless bool

	Members      watch.Members
	Regions      Regions                     // nil = there are none
	BucketMemory func() (used, most int64)   // of this node, in bytes
	DeriveKey    func(purpose string) []byte // from the cluster's secret; nil until that is known
	Auth         *authapi.Service
	Principals   func() (t *auth.Table, known bool)
	Audit        *admin.Audit
	AuditLog     *audit.Log
	Quarantined  func() []policystore.Quarantined // the documents that this node cannot put in force
	// Followed returns an error that says why, if one of the domains follows files.
	Followed func(ctx context.Context, domains []string) error
	State    func() *state.State // of the replicated log
}

// A Dashboard is the handler of all paths below [Path].
type Dashboard struct {
	cfg    pageConfig
	mux    *http.ServeMux
	pages  []*page
	tabs   tabs
	blocks sync.Mutex // held while a key is being blocked
	bills  billCache

	outcomes outcomes

	clients     func(domain string) *directory.Clients
	comparisons chan struct{} // has a token for each page that compares documents
}

// New returns a Dashboard.
func New(cfg Config) *Dashboard {
	d := &Dashboard{mux: http.NewServeMux(), pages: allPages(), comparisons: make(chan struct{}, maxComparisons)}
	d.cfg = pageConfig{cfg, pageWatch{cfg.Watch}}
	d.clients = cfg.Watch.Clients
	d.outcomes.clock, d.outcomes.asker, d.outcomes.byID = cfg.Clock, fanout.NewAsker(cfg.Members, cfg.Logger), map[string]outcome{}
	outcomeTopic.Handle(cfg.Members, d.outcomes.answer)
	calls := CallsByPattern()
	for _, p := range d.pages {
		call := cfg.Guard.Call(p.call)
		d.mux.HandleFunc(p.pattern, func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, p, call) })
		// The address bar has the action of a form that was refused. If that is no page, it leads to the page above it.
		if action, posted := strings.CutPrefix(p.pattern, "POST "); posted && calls["GET "+action] == "" {
			d.mux.HandleFunc("GET "+action, func(w http.ResponseWriter, r *http.Request) {
				d.newRequest(w, r, p).redirect(address(path.Dir(r.URL.EscapedPath()), r.URL.Query(), nil))
			})
		}
	}
	d.mux.HandleFunc("GET "+staticPath+"{file}", serveStatic)
	manual := manualHandler(cfg.Manual)
	d.mux.HandleFunc("GET "+ManualPath+"{name...}", func(w http.ResponseWriter, r *http.Request) {
		if entered := d.enter(d.newRequest(w, r, &page{})); entered {
			manual(w, r)
		}
	})
	d.mux.HandleFunc("GET "+loginPath, d.serveLoginPage)
	d.mux.HandleFunc("POST "+loginPath, d.serveLogin)
	d.mux.HandleFunc("POST "+logoutPath, d.serveLogout)
	if cfg.Provider != nil {
		d.mux.HandleFunc("POST "+providerPath, d.serveProviderLogin)
		d.mux.HandleFunc("GET "+callbackPath, d.serveCallback)
	}
	d.mux.HandleFunc(Path, func(w http.ResponseWriter, r *http.Request) {
		if q := d.newRequest(w, r, &page{}); d.enter(q) {
			d.fail(q, errNoPage)
		}
	})
	cfg.Members.Handle(memoryTopic, d.answerMemory)
	return d
}

// contentPolicy lets a page use the node's own scripts, styles and images, and nothing else.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// ServeHTTP implements [http.Handler].
func (d *Dashboard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", contentPolicy)
	w.Header().Set("Referrer-Policy", "same-origin") // addresses hold keys
	d.mux.ServeHTTP(w, r)
}

// serve admits a request, and answers with its page or with the page's stream.
func (d *Dashboard) serve(w http.ResponseWriter, r *http.Request, p *page, call *access.Call) {
	q := d.newRequest(w, r, p)
	if !d.enter(q) {
		return
	}
	if err := q.admit(call); err != nil {
		d.fail(q, err)
		return
	}
	q.hold = admission.OfHTTP(r).Hold()
	defer q.hold.Release()
	if q.wantsStream() {
		d.stream(q)
		return
	}
	data, err := q.load(q.context(r.Context()))
	switch {
	case err != nil:
		d.fail(q, err)
	case data != nil:
		d.render(q, p.template, data)
	}
}

// load returns the data of the request's page, or nil if the request is answered.
func (q *request) load(ctx context.Context) (any, error) {
	if q.r.Method != http.MethodPost {
		q.showResult()
	} else if err := q.readPageForm(); err != nil {
		return nil, err
	} else if !strings.HasPrefix(q.page.call, "GET ") { // a search is posted too
		return q.change(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, loadTime)
	defer cancel()
	return q.page.load(ctx, q)
}
