package dashboard

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/login"
)

const (
	providerPath = loginPath + "/provider"
	callbackPath = loginPath + "/callback"

	attemptLife    = 10 * time.Minute
	maxAttemptNext = 1 << 10 // bytes of the address that such a login leads to; it travels in a cookie
	// sessionMark precedes an ID token in the login cookie. No credential that the guard accepts begins with it.
	sessionMark = "\x00"
)

// An attempt is a login that is under way at the provider.
type attempt struct {
	login.Attempt
	Next string
}

var errNoOrigin = &limiter.Error{Code: limiter.InvalidArgument,
	Message: "the request has no Origin field, which says where the provider is to send you back: have the reverse proxy pass it on"}

// serveProviderLogin sends the browser to the provider.
func (d *Dashboard) serveProviderLogin(w http.ResponseWriter, r *http.Request) {
	q := d.newRequest(w, r, loginPage)
	err := q.readForm(maxSmallForm)
	next := belowPath(q.form.Get("next"))
	if len(next) > maxAttemptNext {
		next = Path
	}
	if err == nil {
		err = q.beginAttempt(next)
	}
	if err != nil {
		q.showLogin(next, err)
	}
}

func (q *request) beginAttempt(next string) error {
	jar, err := jarOf(q.cfg.DeriveKey)
	if err != nil {
		return err
	}
	// Origin has the scheme, host and port that the browser uses, whatever proxies lie between. The provider compares
	// the result with the redirect URIs that are registered.
	origin := q.r.Header.Get("Origin")
	if origin == "" || origin == "null" {
		return errNoOrigin
	}
	begun, to, err := q.cfg.Provider.Begin(q.r.Context(), origin+q.outside(callbackPath))
	if err != nil {
		return &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	text, _ := json.Marshal(attempt{begun, next}) // it has only strings
	jar.forAttempts().put(q.w, q.r, string(text), q.Now())
	q.forward(to, to)
	return nil
}

// serveCallback finishes a login when the provider has sent the browser back.
func (d *Dashboard) serveCallback(w http.ResponseWriter, r *http.Request) {
	q := d.newRequest(w, r, loginPage)
	jar, err := jarOf(d.cfg.DeriveKey)
	if err != nil {
		q.showLogin(Path, err)
		return
	}
	var a attempt
	text, _ := jar.forAttempts().get(r, q.Now())
	_ = json.Unmarshal([]byte(text), &a) // Finish refuses the zero attempt
	next := belowPath(a.Next)
	token, err := d.cfg.Provider.Finish(r.Context(), a.Attempt, q.Query)
	if err != nil {
		q.showLogin(next, &limiter.Error{Code: limiter.Unauthenticated, Message: err.Error()})
		return
	}
	jar.forAttempts().drop(w, r)
	if err := q.logIn(token, true); err != nil {
		q.showLogin(next, err)
		return
	}
	q.forward(q.outside(next), next)
}

// forward answers with a page that goes on to an address at once, and has a link for browsers that do not. A redirect
// would not work: the content policy keeps a form from leading to the provider, and a browser holds the Strict cookie
// back in redirects that began at the provider.
func (q *request) forward(to, link string) {
	q.Visitor = nil
	q.w.Header().Set("Refresh", "0; url="+to)
	q.render(q, "login_forward", link)
}
