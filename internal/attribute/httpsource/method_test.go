package httpsource_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

func TestRequestLinesThatRoutersConfuse(t *testing.T) {
	for _, c := range []struct{ method, target, want string }{
		{"post", "/a", "method"},
		{"gET", "/a", "method"},
		{"GET", "*", "method"},
		{"GET", "/a%5Cb", "path"},
		{"GET", "/a%5cb", "path"},
		{"GET", "//a", "path"},
		{"GET", "http:///a", "path"},
		{"OPTIONS", "*", ""},
		{"ListOrders", "/a", ""},
		{"GET", "/a//b?c=%5C", ""},
		{"GET", "//", ""},
		{"GET", "http://a", ""},
	} {
		line := httpattr.Request{Method: c.method, Target: c.target}
		if got := httpsource.Read(httptest.NewRequest(http.MethodGet, "/", nil), line, nil, nil, func(_, _ string) {}); got != c.want {
			t.Errorf("%s %s: the ambiguous part is %q, want %q", c.method, c.target, got, c.want)
		}
	}
}
