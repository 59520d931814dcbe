package decide_test

import (
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/test/longpath"
)

func TestARefusalNamesItsCause(t *testing.T) {
	_, h := server(t, nil)
	for _, c := range []struct {
		uri    string
		status int
		cause  string
	}{
		{"/a/../b", 403, "the path has a dot segment"},
		{"//simple/", 200, ""},
		{"/users/CORP%5Cann", 200, ""},
		{"//x/none", 403, ""}, // a denial
	} {
		w := ask(h, "domain=site&deny=403", "X-Forwarded-Uri", c.uri)
		if got := w.Header().Get("Weir-Refusal"); w.Code != c.status || got != c.cause {
			t.Errorf("%s: status %d with the cause %q, want %d with %q", c.uri, w.Code, got, c.status, c.cause)
		}
	}
}

func TestLongPathsWithAnEscapedSlash(t *testing.T) {
	h := decide.New(decide.Config{Limiter: apitest.New(t, longpath.Policies).Limiter, Proxies: httpattr.Loopback})
	for _, c := range longpath.Cases() {
		want := map[bool]int{true: 200, false: 429}[c.Allowed]
		w := ask(h, "domain=site", "X-Forwarded-Uri", c.Target)
		if cause := w.Header().Get("Weir-Refusal"); w.Code != want || cause != "" {
			t.Errorf("%s: status %d with the cause %q, want %d without one", c.Name, w.Code, cause, want)
		}
	}
}
