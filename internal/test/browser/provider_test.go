//go:build slow

package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/node"
)

// The proxy is at localhost and the provider at 127.0.0.1, which are two sites to the browser.
func TestProviderLoginBehindAReverseProxy(t *testing.T) {
	inBrowser(t)
	p := oidctest.New(t)
	p.User = oidctest.Claims{"groups": append(slices.Repeat([]string{strings.Repeat("g", 36)}, 199), "staff")}
	p.Start()
	s := startSite(t, 1, withAuth, func(c *node.Config) {
		c.OIDCIssuer, c.OIDCAudience, c.OIDCClientID = p.URL, "weir", "weir"
		c.OIDCGrants = `[{match: {groups: staff}, roles: [reader], domains: ["*"]}]`
	})
	proxy := httptest.NewServer(http.StripPrefix("/weir", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: s.node.Addresses().HTTP})
		r.Out.Header.Set("X-Forwarded-Prefix", "/weir")
		r.Out.SetBasicAuth("of", "the proxy")
	}}))
	t.Cleanup(proxy.Close)

	b := newTab(t, strings.Replace(proxy.URL, "127.0.0.1", "localhost", 1))
	b.open("/weir/ui/violations")
	b.click(marked("login-provider"))
	b.wait(one(marked("consent")))
	b.run(one(marked("consent")) + ".click()")
	b.wait(shows(marked("whoami"), "oidc:ann"))
	b.want(`location.pathname == "/weir/ui/violations"`)
	b.wantNoProblems("the login", p.URL+"/authorize")
	s.deny("late-comer", 1)
	b.wait(shows("a", "late-comer"))
	b.want(links + `.every((link) => new URL(link).pathname.startsWith("/weir/ui/"))`)
	b.follow(marked("logout"))
	b.open("/weir/ui/")
	b.want(one(marked("login-provider")))
}
