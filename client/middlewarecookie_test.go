package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/httpattr"
)

// A ledger notes the attributes of each check, and denies those with the value "spent".
type ledger struct {
	client.Checker
	checks []string
}

func (l *ledger) Check(_ context.Context, r client.Request) (client.Verdict, error) {
	var all []string
	for _, a := range r.Attributes {
		all = append(all, a.Key+"="+a.Value)
	}
	check := strings.Join(all, " ")
	l.checks = append(l.checks, check)
	return client.Verdict{LimitStatus: client.LimitStatus{Allowed: !strings.Contains(check, "spent")}}, nil
}

func TestCookies(t *testing.T) {
	hashed := "s=" + httpattr.Value("a\xff") + " weir.ends:s=a?"
	for _, c := range []struct {
		cookie string // a line feed begins another field
		status int
		checks string
	}{
		{`sid=jürgen`, 200, `s=jürgen`},
		{`sid={"u":"7"}`, 200, `s={"u":"7"}`},
		{`sid=a\b`, 200, `s=a\b`},
		{"sid=a\xff", 200, hashed},
		{`x=1;sid = "a=b" ;SID=c`, 200, `s=a=b`},
		{strings.Repeat("x=1;", 4000) + "sid=a", 200, "s=a"},
		{`sid=`, 200, ``},
		{`sid=; sid=a; sid="a"`, 200, `s=a`},
		{"sid=a\nsid=b", 200, `s=a | s=b`},
		{"sid=a\xff; sid=b", 200, hashed + ` | s=b`},
		{"sid=b; sid=a\xff", 200, `s=b | ` + hashed},
		{`sid=new; sid=spent`, 429, `s=new | s=spent`},
		{`sid=spent; sid=new`, 429, `s=spent`},
		{`sid=a; sid=b; team=1; team=2`, 200, `s=a t=1 | s=b t=1 | s=a t=2 | s=b t=2`},
		{`sid=a; sid=b; sid=c; sid=d`, 200, `s=a | s=b | s=c | s=d`},
		{`sid=a; sid=b; sid=c; sid=d; sid=e`, 400, ``},
		{`sid=a; sid=b; sid=c; team=1; team=2`, 400, ``},
	} {
		l, w, r := &ledger{}, httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header["Cookie"] = strings.Split(c.cookie, "\n")
		request := client.HTTPRequest("shop", client.FromCookie("s", "sid"), client.FromCookie("t", "team"))
		limit := client.Middleware(l, request, client.MiddlewareOptions{OnError: func(*http.Request, error) {}})
		limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
		if got := strings.Join(l.checks, " | "); w.Code != c.status || got != c.checks {
			t.Errorf("%.60q: %d after the checks %q, want %d after %q", c.cookie, w.Code, got, c.status, c.checks)
		}
	}
}
