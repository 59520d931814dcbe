package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// malformed are requests that cannot be sent at all, or not beside others. Their content comes from end users,
// who must not get around a limit with it.
var malformed = map[string]struct {
	request client.Request
	field   string
}{
	"value": {client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("a", "1"), client.Attr("path", "/\xff")}}, "attributes[1].value"},
	"key":   {client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("a\xff", "1")}}, "attributes[0].key"},
	"name":  {client.Request{Domain: "d\xff"}, "domain"},
	"long":  {client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("a", strings.Repeat("x", 2<<20))}}, "attributes[0].value"},
}

func TestMalformedRequests(t *testing.T) { bubble.Run(t, testMalformedRequests) }

func testMalformedRequests(t *testing.T) {
	s := startServer(t, allow)
	c := dial(t, s.addr)
	for name, m := range malformed {
		if _, err := c.Check(t.Context(), m.request); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), m.field) {
			t.Errorf("%s: Check: %v, want INVALID_ARGUMENT that names %s", name, err, m.field)
		}
		good := client.Request{Domain: "d"}
		got, err := c.CheckBatch(t.Context(), []client.Request{good, m.request, good})
		if err != nil || len(got) != 3 {
			t.Fatalf("%s: CheckBatch: %d verdicts, %v", name, len(got), err)
		}
		if !got[0].Allowed || !got[2].Allowed || status.Code(got[1].Err) != codes.InvalidArgument || !strings.Contains(got[1].Err.Error(), m.field) {
			t.Errorf("%s: CheckBatch: %+v, want that its neighbours are unharmed", name, got)
		}
		if got, err := c.CheckBatch(t.Context(), []client.Request{m.request}); err != nil || len(got) != 1 || !errtest.Contains(got[0].Err, "code = InvalidArgument") {
			t.Errorf("%s: CheckBatch of it alone: %+v, %v", name, got, err)
		}
	}
	if n, _ := s.counts(); n != 2*len(malformed) {
		t.Errorf("%d checks at the node, want the good ones alone", n)
	}
}

// A client cannot escape a limit by bytes that a node would refuse: they are counted as a
// value of their own, and a path keeps the prefix that policies name.
func TestMiddlewareCountsWhatIsMalformed(t *testing.T) {
	bubble.Run(t, testMiddlewareCountsWhatIsMalformed)
}

func testMiddlewareCountsWhatIsMalformed(t *testing.T) {
	s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		path := r.GetAttributes()[0].GetValue()
		return &weirv1.CheckResponse{Allowed: !strings.HasPrefix(path, "/login/")}, nil
	})
	c := dial(t, s.addr)
	byPath := func(r *http.Request) client.Request {
		return client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("path", r.URL.Path), client.Attr("agent", r.UserAgent())}}
	}
	h := client.Middleware(c, byPath, client.MiddlewareOptions{NoAnswer: client.FailOpen})(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, row := range []struct{ path, agent string }{
		{"/login/x", "x"}, {"/login/%ff", "x"}, {"/login/" + strings.Repeat("x", 4000), "x"}, {"/login/x", strings.Repeat("x", 1<<20)}, {"/login/x", "\xff"},
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, row.path, nil)
		r.Header.Set("User-Agent", row.agent)
		if h.ServeHTTP(w, r); w.Code != http.StatusTooManyRequests {
			t.Errorf("%.20s by %.8q: status %d, want it counted and denied", row.path, row.agent, w.Code)
		}
	}
}

func TestMiddlewareRefusesABackslash(t *testing.T) {
	h := client.Middleware(nil, client.HTTPRequest("d", client.FromHTTP(nil)), client.MiddlewareOptions{})(nil)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, `/v1\orders`, nil))
	if w.Code != http.StatusBadRequest {
		t.Errorf("status %d, want 400", w.Code)
	}
}
