package dashboard

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/certs"
)

const (
	loginPath  = Path + "login"
	logoutPath = Path + "logout"

	maxNext = 8 << 10 // bytes of the address that a login leads to
)

// A visitor is who has sent a request, whatever their rights to its page.
type visitor struct {
	auth.Caller
	credentials access.Request
	ends        time.Time // of the cookie; zero if the credential is another
}

// ByCookie reports whether the visitor can log out.
func (v *visitor) ByCookie() bool { return !v.ends.IsZero() }

var (
	errNotLoggedIn = &limiter.Error{Code: limiter.Unauthenticated, Message: "you are not logged in, or your login has ended"}
	errNoStream    = &limiter.Error{Code: limiter.PermissionDenied, Message: "you may not see this page: load it again to learn why"}
)

// identify finds the visitor by an API key in a header field, else by the cookie, else by a token, else by a certificate.
// The cookie goes before a token because a reverse proxy may send an Authorization field of its own. A request that
// has no credential is no failed login, and a cookie whose key has ended fails once, since it is dropped.
func (q *request) identify() error {
	v := &visitor{credentials: httpapi.Credentials(q.r), Caller: auth.Caller{Roles: auth.Admin, Scope: auth.Scope{auth.AllDomains}}}
	if !q.cfg.Guard.On() {
		q.Visitor = v
		return nil
	}
	jar, err := jarOf(q.cfg.DeriveKey)
	if err != nil {
		return err
	}
	c := &v.credentials
	if key, ends := jar.get(q.r, q.Now()); key != "" && !strings.HasPrefix(c.Bearer, auth.KeyPrefix) {
		c.Bearer, c.Session = strings.CutPrefix(key, sessionMark)
		v.ends = ends
	} else if strings.Contains(c.Bearer, " ") { // another scheme, such as Basic
		c.Bearer = ""
	}
	if _, named := certs.ClientName(v.credentials.Certificate); v.credentials.Bearer == "" && !named {
		return errNotLoggedIn
	}
	var refused *limiter.Error
	v.Caller, refused = q.cfg.Guard.Login(q.r.Context(), cmp.Or(q.page.call, "GET "+Path), v.credentials)
	switch {
	case refused == nil:
		q.Visitor = v
		return nil
	case refused.Code == limiter.Unauthenticated && v.ByCookie():
		jar.drop(q.w, q.r)
		return errNotLoggedIn
	}
	return refused
}

// enter identifies the visitor. If it reports false it has answered: with the way to the login, with the way to a
// first page that the visitor may see, or with an error.
func (d *Dashboard) enter(q *request) bool {
	err := q.identify()
	switch {
	case errors.Is(err, errNotLoggedIn) && q.r.Method != http.MethodPost && !q.wantsStream():
		q.redirect(address(loginPath, url.Values{}, []string{"next", q.r.URL.RequestURI()}))
	case err != nil:
		if q.r.Method == http.MethodPost {
			_ = q.readForm(maxSmallForm) // the page tells how to send a longer one again
		}
		d.fail(q, err)
	case q.wantsStream() && !q.mayStream():
		d.fail(q, errNoStream)
	case q.r.URL.Path == Path && !q.May(q.page.call) && q.home() != "":
		q.redirect(q.home())
	default:
		return true
	}
	return false
}

func (q *request) wantsStream() bool {
	return q.r.Method == http.MethodGet && q.r.Header.Get("Accept") == "text/event-stream"
}

// mayStream tells ahead of the guard whether the visitor has the rights to the page. A tab whose rights were taken
// asks every two seconds, which must not count as failed logins.
func (q *request) mayStream() bool {
	domain := cmp.Or(q.r.PathValue("domain"), q.Query.Get("domain"))
	return q.May(q.page.call) && (domain == "" || domain == auth.AllDomains || q.MayIn(q.page.call, domain))
}

// stillAdmitted reports whether the key, the cookie and the rights of a stream's first caller still hold.
func (q *request) stillAdmitted(first *auth.Caller) bool {
	return q.pass.Renew(q.r.Context()) == nil && q.Caller() == first && (!q.Visitor.ByCookie() || q.Now().Before(q.Visitor.ends))
}

// home returns the first page that the visitor may see, "" if there is none.
func (q *request) home() string {
	if entries := (view{request: q}).Navigation(); len(entries) > 0 {
		return entries[0].Address
	}
	return ""
}

// ShowsNode reports whether the page may name the node and its version.
func (q *request) ShowsNode() bool {
	return q.Caller() != nil && q.Status != http.StatusUnauthorized && q.Status != http.StatusForbidden
}

// A loginForm is the data of the login page.
type loginForm struct {
	Next, Problem string
	Provider      string // the host of the OpenID provider, if people can log in through it
	Plain         bool   // the browser will not keep a Secure cookie
	FromElsewhere bool   // the browser has held back its cookie, if it has one
}

var loginPage = &page{title: "Log in"}

func (d *Dashboard) serveLoginPage(w http.ResponseWriter, r *http.Request) {
	q := d.newRequest(w, r, loginPage)
	next := belowPath(q.Query.Get("next"))
	if !d.cfg.Guard.On() {
		q.redirect(next)
		return
	}
	q.showLogin(next, nil)
}

// showLogin answers with the login page. failed is why the last attempt has failed, or nil.
func (q *request) showLogin(next string, failed error) {
	form := &loginForm{Next: next, Plain: plainBeyondLoopback(q.r)}
	if q.cfg.Provider != nil {
		form.Provider = q.cfg.Provider.Host()
	}
	if failed != nil {
		q.Visitor, form.Problem = nil, q.refusal(failed)
	} else {
		form.FromElsewhere = q.r.Header.Get("Sec-Fetch-Site") == "cross-site"
	}
	q.render(q, "login", form)
}

func (d *Dashboard) serveLogin(w http.ResponseWriter, r *http.Request) {
	q := d.newRequest(w, r, loginPage)
	err := q.readForm(maxSmallForm)
	if err == nil && d.cfg.Guard.On() {
		err = q.logIn(strings.TrimSpace(q.form.Get("key")), false)
	}
	next := belowPath(q.form.Get("next"))
	if err != nil {
		q.showLogin(next, err)
		return
	}
	q.redirect(next)
}

// logIn sets the cookie if the guard takes the key, and its owner may see a page. session says that the key is
// an ID token which the provider has just issued.
func (q *request) logIn(key string, session bool) error {
	if key == "" || len(key) > maxLoginKey {
		return &limiter.Error{Code: limiter.InvalidArgument, Message: fmt.Sprintf("give an API key, weir_ID_SECRET, or a token of at most %d bytes", maxLoginKey)}
	}
	jar, err := jarOf(q.cfg.DeriveKey)
	if err != nil {
		return err
	}
	caller, refused := q.cfg.Guard.Login(q.r.Context(), "POST "+loginPath, access.Request{Bearer: key, Session: session, Address: q.r.RemoteAddr})
	if refused != nil {
		return refused
	}
	if q.Visitor = (&visitor{Caller: caller}); q.home() == "" {
		refused := q.cfg.Guard.Call("GET /v1/stats").Allow(&caller) // it records the refusal
		if caller.NoRole != "" {
			return refused
		}
		return &limiter.Error{Code: limiter.PermissionDenied, Message: fmt.Sprintf(
			"the dashboard needs the role reader, operator or admin, or auditor of all domains, and this key has %s: ask an admin for another",
			cmp.Or(strings.Join(caller.Roles.Names(), " and "), "none"))}
	}
	if session {
		key = sessionMark + key
	}
	jar.put(q.w, q.r, key, q.Now())
	return nil
}

func (d *Dashboard) serveLogout(w http.ResponseWriter, r *http.Request) {
	q := d.newRequest(w, r, loginPage)
	jar, err := jarOf(d.cfg.DeriveKey)
	if err != nil {
		d.fail(q, err)
		return
	}
	jar.drop(w, r)
	q.redirect(loginPath)
}

// belowPath returns an address if it is one of the dashboard, else that of the first page.
func belowPath(next string) string {
	u, err := url.Parse(next)
	if err != nil || len(next) > maxNext || !strings.HasPrefix(next, Path) || strings.Contains(u.Path, `\`) {
		return Path
	}
	if clean := path.Clean(u.Path); !strings.HasPrefix(clean+"/", Path) || strings.HasPrefix(clean, loginPath) || clean == logoutPath {
		return Path
	}
	return u.RequestURI()
}

// plainBeyondLoopback reports whether the browser's address is one at which it refuses Secure cookies. Browsers send
// Sec-Fetch-Site only to addresses that they trust, such as that of a proxy with TLS.
func plainBeyondLoopback(r *http.Request) bool {
	local := loopback.InBrowser(httpattr.Host(r.Host))
	return !local && !admission.OfHTTP(r).Encrypted() && r.Header.Get("Sec-Fetch-Site") == ""
}

// refusal sets the status of a form that is shown again, and returns what was wrong.
func (q *request) refusal(err error) string {
	e := errorOf(err)
	q.Status = problem.HTTPStatus(e)
	return sentence(e.Error())
}
