package decide_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The response that a policy sets for denied requests arrives over gRPC, over HTTP,
// through the handler for proxies and through the client's middleware.
func TestResponseOfAPolicy(t *testing.T) { bubble.Run(t, testResponseOfAPolicy) }

func testResponseOfAPolicy(t *testing.T) {
	const doc = `domain: shop
policies:
  - name: closed
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
    response: {status: 403, content_type: application/json, body: '{"error":"slow down"}', headers: {x-plan: gold, x-more: "1"}}
`
	n := apitest.Open(t, doc)
	want := `"response":{"status":403,"content_type":"application/json","body":"{\"error\":\"slow down\"}","headers":{"X-More":"1","X-Plan":"gold"}}}`
	got := n.Do(t, http.MethodPost, "/v1/check", `{"domain":"shop","attributes":{"client":"a"}}`)
	if !strings.HasSuffix(strings.TrimSpace(got.Text), want) {
		t.Errorf("%s\nlacks %s", got.Text, want)
	}
	resp, err := n.Client.Check(t.Context(), apitest.Request("shop", "client", "a"))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := json.Marshal(body.OfCheck(resp)); err != nil || string(text) != strings.TrimSpace(got.Text) {
		t.Errorf("over gRPC %s, %v\nover HTTP %s", text, err, got.Text)
	}
	c, err := client.Dial(n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	w := httptest.NewRecorder()
	served := client.Middleware(c, func(*http.Request) client.Request {
		return client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("client", "a")}}
	}, client.MiddlewareOptions{})(http.NotFoundHandler())
	served.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	for name, answer := range map[string]*http.Response{
		"middleware": w.Result(),
		"decide":     ask(decide.New(decide.Config{Limiter: n.Limiter, Proxies: httpattr.Loopback}), "domain=shop").Result(),
	} {
		if answer.StatusCode != 403 || answer.Header.Get("Content-Type") != "application/json" || answer.Header.Get("X-Plan") != "gold" {
			t.Errorf("%s: status %d, %v", name, answer.StatusCode, answer.Header)
		}
	}
	if w.Body.String() != `{"error":"slow down"}` || resp.GetReason() != weirv1.Reason_REASON_LIMITED {
		t.Errorf("%s, reason %v", w.Body, resp.GetReason())
	}
}
