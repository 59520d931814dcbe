package integration

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestTheDashboardBehindAReverseProxy(t *testing.T) {
	bubble.Run(t, testTheDashboardBehindAReverseProxy)
}

func testTheDashboardBehindAReverseProxy(t *testing.T) {
	g := startGuarded(t, 1)
	const prefix, basic = "X-Forwarded-Prefix", "Basic YW5uOnNlY3JldA=="
	cookie := g.logIn(g.key)
	for _, own := range []string{basic, "Bearer of.the.proxy"} {
		g.ask("GET /ui/", "", "Cookie", cookie, "Authorization", own).is(http.StatusOK, "Log out")
	}
	g.ask("GET /ui/", "", "Authorization", basic, prefix, "/weir/").is(http.StatusSeeOther, "/weir/ui/login?next=%2Fui%2F")
	g.ask("GET /ui", "", prefix, "/weir").is(http.StatusTemporaryRedirect, "/weir/ui/")
	g.ask("GET /", "", prefix, "/weir", "Accept", "text/html").is(http.StatusSeeOther, "/weir/ui/")
	if c := g.ask("POST /ui/login", "key="+g.key, prefix, "/weir").is(http.StatusSeeOther, "/weir/ui/").Cookies(); c[0].Path != "/weir/ui/" {
		t.Errorf("the cookie's path is %s", c[0].Path)
	}
	if page := g.ask("GET /ui/", "", "Cookie", cookie, prefix, "/weir").is(http.StatusOK).text; strings.Contains(page, `"/ui/`) {
		t.Errorf("a link leaves the proxy's path:\n%s", page)
	}
	for _, bad := range []string{"//example.com", `/\example.com`, `/a"b`, "/..", "https://example.com", "/a;b"} {
		if to := g.ask("POST /ui/logout", "", prefix, bad).Header.Get("Location"); to != "/ui/login" {
			t.Errorf("the prefix %s leads to %s", bad, to)
		}
	}
	const host, origin = "weir.example.com", "http://weir.example.com:8088"
	g.ask("POST /ui/logout", "", "Host", host, "Origin", origin).is(http.StatusForbidden, "$http_host")
	g.ask("POST /ui/logout", "", "Host", host, "Origin", origin, "X-Forwarded-Host", host+":8088").is(http.StatusSeeOther)
	for _, path := range []string{"/v1/audit", "/v1/audit/head"} {
		g.ask("GET "+path, "", "Authorization", "Bearer "+g.key, "Host", "other.example").is(http.StatusForbidden, "http_hosts")
		g.ask("GET "+path, "", "Authorization", "Bearer "+g.key, "Host", host).is(http.StatusOK)
	}
}
