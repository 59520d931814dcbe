package httpsource_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

func TestRequestLinesThatRoutersConfuse(t *testing.T) {
	for _, c := range []struct{ method, target, want string }{
		{"post", "/a", "the method is not in capitals"},
		{"gET", "/a", "the method is not in capitals"},
		{"GET", "*", "the target * is only for the method OPTIONS"},
		{"GET", "/a%5Cb", ""},
		{"GET", "/a%5cb", ""},
		{"GET", "//a", ""},
		{"GET", "http:///a", ""},
		{"OPTIONS", "*", ""},
		{"ListOrders", "/a", ""},
		{"GET", "/a//b?c=%5C", ""},
		{"GET", "//", ""},
		{"GET", "http://a", ""},
	} {
		line := httpattr.Request{Method: c.method, Target: c.target}
		got := httpsource.Parsed{}.Read(httptest.NewRequest(http.MethodGet, "/", nil), line, nil, nil, func(_, _ string) {})
		if string(got) != c.want {
			t.Errorf("%s %s: the cause is %q, want %q", c.method, c.target, got, c.want)
		}
	}
}
