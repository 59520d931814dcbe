//go:build slow

package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/node/nodetest"
)

// startAPI runs the recipe for tokens before a service that allows any origin. served counts all but its preflights.
func startAPI(t *testing.T, provider *oidctest.Provider, served *atomic.Int64) (address string) {
	page, err := os.ReadFile("../../../docs/recipes.md")
	if err != nil {
		t.Fatal(err)
	}
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], regexp.MustCompile("(?s)```yaml\n(domain: users\n.*?)```").FindStringSubmatch(string(page))[1])
	weir, err := client.New([]string{c.Nodes[0].Addresses().GRPC}, client.WithTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = weir.Close() })
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		w.Header().Set("Access-Control-Allow-Headers", "authorization")
		if r.Method != http.MethodOptions {
			served.Add(1)
		}
	}))
	t.Cleanup(service.Close)
	p, err := proxy.New(proxy.Config{
		Upstream: &url.URL{Scheme: "http", Host: service.Listener.Addr().String()}, Checker: weir, Domain: "users",
		JWT: client.JWTOptions{Issuer: provider.URL, Audience: "weir"}, RequireToken: []string{"/v1/**"},
		ReadBody: []string{"POST /login"},
		Attributes: []proxy.Attribute{
			{Name: "user", Claim: "sub"}, {Name: "client.tier", Claim: "account.plan"}, {Name: "account", Form: "username"},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	nodetest.Eventually(t, "the keys", func() error { _, err := p.TokenKeys(); return err })
	api := httptest.NewServer(p)
	t.Cleanup(api.Close)
	return api.URL
}

func TestPageOfAnotherOrigin(t *testing.T) {
	inBrowser(t)
	provider := oidctest.New(t)
	provider.Start()
	var served atomic.Int64
	api := startAPI(t, provider, &served)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<!doctype html><link rel="icon" href="data:,">`)
	}))
	t.Cleanup(app.Close)
	b := newTab(t, app.URL)
	b.open("/")
	// want fetches n URLs in turn. It compares the number of responses by their status, and by whether the page can read a field.
	want := func(n int, path, options, field, want string) {
		t.Helper()
		b.run(fmt.Sprintf(`window.got = null; (async () => {
			const seen = {};
			for (let i = 0; i < %d; i++) {
				const result = await fetch(%q + "?" + i, %s).then((r) => r.status + " " + r.headers.has(%q), String);
				seen[result] = (seen[result] || 0) + 1;
			}
			window.got = JSON.stringify(seen);
		})()`, n, api+path, options, field))
		b.wait("window.got !== null")
		if got := eval[string](b, "window.got"); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
		b.wantNoProblems(path, api)
	}
	with := func(claims oidctest.Claims) string {
		return fmt.Sprintf(`{headers: {authorization: "Bearer %s"}}`, provider.Token(claims))
	}
	want(130, "/v1/orders", with(oidctest.Claims{"account": oidctest.Claims{"plan": "gold"}}), "content-length", `{"200 true":130}`)
	want(1, "/v1/expired", with(oidctest.Claims{"exp": 1}), "www-authenticate", `{"401 true":1}`)
	want(1, "/login", `{method: "POST", body: "text"}`, "content-type", `{"415 true":1}`)
	b.run(`window.form = new FormData(); form.set("username", "jürgen"); form.set("password", "k7%uQ=2z&")`)
	want(102, "/login", `{method: "POST", body: form}`, "retry-after", `{"200 false":100,"429 true":2}`)
	if got := served.Load(); got != 230 {
		t.Errorf("the service got %d requests, want 230", got)
	}
}
