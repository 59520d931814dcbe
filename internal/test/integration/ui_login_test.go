package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/dashboard"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A guarded is a cluster with auth on.
type guarded struct {
	*nodetest.Cluster
	t     *testing.T
	key   string          // of the admin
	admin context.Context // has that key
}

const guardedVersion = "v0.0.0-guarded"

func startGuarded(t *testing.T, nodes int) *guarded {
	g := &guarded{t: t, Cluster: nodetest.Start(t, nodes, func(c *node.Config) {
		c.Auth, c.Version, c.HTTPHosts = "on", guardedVersion, []string{"weir.example.com"}
	})}
	first, err := weirv1.NewAuthClient(g.Nodes[0].Conn).Bootstrap(t.Context(), &weirv1.BootstrapRequest{})
	if err != nil {
		t.Fatal(err)
	}
	g.key, g.admin = first.GetKey(), metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+first.GetKey())
	return g
}

func (g *guarded) newKey(name, role, domain string) *weirv1.NewKeyResponse {
	g.t.Helper()
	in := &weirv1.CreateKeyRequest{Name: name, Roles: []string{role}, Domains: []string{domain}, ChangeReason: "<script>\x1b"}
	made, err := weirv1.NewAuthClient(g.Nodes[0].Conn).CreateKey(g.admin, in)
	if err != nil {
		g.t.Fatal(err)
	}
	return made
}

// open sends a request, METHOD PATH, to a node. fields are names and values.
func (g *guarded) open(at int, request, form string, fields ...string) *http.Response {
	g.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	ctx, cancel := context.WithTimeout(g.t.Context(), 30*time.Second)
	g.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, method, "http://"+g.Nodes[at].Addresses().HTTP+path, strings.NewReader(form))
	if err != nil {
		g.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for pair := range slices.Chunk(fields, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	r.Host, r.Close = r.Header.Get("Host"), true
	answer, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		g.t.Fatal(err)
	}
	return answer
}

type guardedAnswer struct {
	*http.Response
	t             *testing.T
	request, text string
}

func (g *guarded) ask(request, form string, fields ...string) guardedAnswer {
	g.t.Helper()
	answer := g.open(0, request, form, fields...)
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		g.t.Fatal(err)
	}
	return guardedAnswer{answer, g.t, request, string(text)}
}

// is checks the status, and that the body or Location has some texts.
func (a guardedAnswer) is(status int, texts ...string) guardedAnswer {
	a.t.Helper()
	all := a.Header.Get("Location") + "\n" + a.text
	if a.StatusCode != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		a.t.Errorf("%s: status %d, want %d with %q:\n%s", a.request, a.StatusCode, status, texts, all)
	}
	return a
}

// logIn returns the field Cookie of a login.
func (g *guarded) logIn(key string) string {
	g.t.Helper()
	cookies := g.ask("POST /ui/login", "key="+key).is(http.StatusSeeOther).Cookies()
	if len(cookies) != 1 {
		g.t.Fatalf("the login sets %d cookies", len(cookies))
	}
	if c := cookies[0]; !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode || c.Path != "/ui/" || c.MaxAge <= 0 {
		g.t.Errorf("the cookie is %v", c)
	}
	return cookies[0].Name + "=" + cookies[0].Value
}

func (g *guarded) failures() (sum float64) {
	families, _ := g.Nodes[0].Config.Registry.Gather()
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "weir_auth_failures_total" {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func TestALoginFromItsFormToItsEnd(t *testing.T) { bubble.Run(t, testALoginFromItsFormToItsEnd) }

func testALoginFromItsFormToItsEnd(t *testing.T) {
	g := startGuarded(t, 1)
	reader, before := g.newKey("rita", "reader", "*"), g.failures()
	const stream = "text/event-stream"
	g.ask("GET /ui/cluster?a=b", "").is(http.StatusSeeOther, "/ui/login?next=%2Fui%2Fcluster%3Fa%3Db")
	g.ask("GET /ui/", "", "Accept", stream).is(http.StatusUnauthorized)
	g.ask("GET /ui/login?next=/ui/cluster", "").is(http.StatusOK, `data-test="login-key"`, `value="/ui/cluster"`)
	g.ask("GET /ui/login", "", "Host", "weir.example.com").is(http.StatusOK, "login-plain")
	g.ask("POST /ui/login", "key=").is(http.StatusBadRequest, "Give an API key")
	g.ask("POST /ui/login", "key="+strings.Repeat("k", 70_000)).is(http.StatusBadRequest, "longer than")
	g.ask("POST /ui/login", "next=/ui/cluster&key="+reader.GetKey()).is(http.StatusSeeOther, "/ui/cluster\n")
	cookie := g.logIn(reader.GetKey())
	g.ask("GET /ui/", "", "Cookie", cookie).is(http.StatusOK, "<b>rita</b>", "Log out")
	g.ask("GET /ui/audit", "", "Cookie", cookie, "Accept", stream).is(http.StatusForbidden)
	g.ask("GET /ui/", "", "Cookie", g.logIn(g.newKey("audrey", "auditor", "*").GetKey())).is(http.StatusSeeOther, "/ui/audit")
	if out := g.ask("POST /ui/logout", "", "Cookie", cookie).is(http.StatusSeeOther, "/ui/login").Cookies(); len(out) != 1 || out[0].MaxAge >= 0 {
		t.Errorf("logging out sets %v", out)
	}
	if got := g.failures() - before; got != 0 {
		t.Errorf("%v failures are counted before any login has failed", got)
	}
	g.ask("POST /ui/login", "key=weir_wrong").is(http.StatusUnauthorized, "mistyped")
	g.ask("POST /ui/login", "key="+g.newKey("app", "limiter", "*").GetKey()).is(http.StatusForbidden, "needs the role reader", "has limiter")
	if got := g.failures() - before; got != 2 {
		t.Errorf("%v of 2 failed logins are counted", got)
	}
	other := &guarded{t: t, Cluster: nodetest.Start(t, 1, func(c *node.Config) { c.Auth = "on" })}
	name, _, _ := strings.Cut(cookie, "=")
	if c := other.ask("POST /ui/logout", "").Cookies(); len(c) != 1 || c[0].Name == name {
		t.Errorf("two clusters without policies derive the same cookie: %v", c)
	}
	g.ask("GET /v1/members", "", "Cookie", cookie).is(http.StatusUnauthorized)

	tab := g.open(0, "GET /ui/cluster", "", "Cookie", cookie, "Accept", stream)
	defer func() { _ = tab.Body.Close() }()
	g.ask("POST /ui/access/revoke", "id="+reader.GetId(), "Cookie", g.logIn(g.key)).is(http.StatusSeeOther)
	if _, err := io.Copy(io.Discard, tab.Body); tab.StatusCode != http.StatusOK || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the stream of a revoked key: status %d, %v", tab.StatusCode, err)
	}
	if out := g.ask("GET /ui/", "", "Cookie", cookie, "Accept", stream).is(http.StatusUnauthorized).Cookies(); len(out) != 1 || out[0].MaxAge >= 0 {
		t.Errorf("the cookie of a revoked key is not dropped: %v", out)
	}
}

// TestEveryPageIsGuarded asks for each page of the dashboard as each kind of caller.
func TestEveryPageIsGuarded(t *testing.T) { bubble.Run(t, testEveryPageIsGuarded) }

func testEveryPageIsGuarded(t *testing.T) {
	g := startGuarded(t, 1)
	const hidden = "of-another-domain"
	const document = "{domain: shop, policies: [{name: " + hidden + ", key: [user], limits: [{name: l, algorithm: token_bucket, rate: 1/h}]}]}"
	if _, err := g.Cluster.Cluster.Apply(g.admin, g.Nodes[0], document); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		g.ask("POST /v1/check", `{"domain":"shop","attributes":{"user":"`+hidden+`"}}`, "Authorization", "Bearer "+g.key)
	}
	nodetest.Eventually(t, "an admin sees the denied key", func() error {
		if a := g.ask("GET /ui/", "", "Authorization", "Bearer "+g.key); !strings.Contains(a.text, "<bdi>"+hidden) {
			return errors.New(a.text)
		}
		return nil
	})
	callers := map[string]*auth.Caller{} // by key
	for _, who := range []string{"limiter *", "reader *", "operator *", "auditor *", "admin *", "reader blog", "auditor blog", "admin blog"} {
		role, domain, _ := strings.Cut(who, " ")
		roles, _ := auth.ParseRoles(role)
		callers[g.newKey(fmt.Sprint("p", len(callers)), role, domain).GetKey()] = &auth.Caller{Name: who, Roles: roles, Scope: auth.Scope{domain}}
	}
	wildcards, admin := regexp.MustCompile(`\{\w+(\.\.\.)?\}`), g.logIn(g.key)
	for pattern, call := range dashboard.CallsByPattern() {
		request := wildcards.ReplaceAllString(strings.NewReplacer("{$}", "", "{domain}", "shop").Replace(pattern), hidden)
		posts := strings.HasPrefix(request, "POST ")
		if posts {
			g.ask(request, "").is(http.StatusUnauthorized)
			g.ask(request, "", "Cookie", admin, "Origin", "https://example.com").is(http.StatusForbidden, "another origin")
			g.ask(request, "", "Cookie", admin, "Origin", "null", "Sec-Fetch-Site", "same-site").is(http.StatusForbidden, "another origin")
		} else {
			g.ask(request, "").is(http.StatusSeeOther, "/ui/login?next=")
		}
		changes := posts && pattern != "POST /ui/customers" // a search is posted to keep secrets out of addresses
		if reader := (&auth.Caller{Roles: auth.Reader, Scope: auth.Scope{"*"}}); changes && access.Permits(reader, call) {
			t.Errorf("%s: a reader may post to it", pattern)
		}
		g.ask(request, "", "Cookie", admin, "Host", "example.com").is(http.StatusForbidden, "http_hosts")
		for key, caller := range callers {
			a := g.ask(request, "", "Authorization", "Bearer "+key)
			a.request += " as " + caller.Name
			if got := a.Header.Get("Content-Security-Policy"); !strings.Contains(got, "default-src 'none'") || !strings.Contains(got, "frame-ancestors 'none'") {
				t.Errorf("%s: the content security policy is %q", a.request, got)
			}
			switch {
			case pattern == "GET /ui/{$}" && caller.Name == "auditor *":
				a.is(http.StatusSeeOther, "/ui/audit")
			case !access.Permits(caller, call) || caller.Limited() && strings.Contains(pattern, "{domain}"):
				if a.is(http.StatusForbidden); strings.Contains(a.text, guardedVersion) || strings.Contains(a.text, "Node ") {
					t.Errorf("%s: the refusal names the node:\n%s", a.request, a.text)
				}
			case a.StatusCode == http.StatusUnauthorized || a.StatusCode == http.StatusForbidden && !caller.Limited() || a.StatusCode >= 500:
				t.Errorf("%s: status %d:\n%s", a.request, a.StatusCode, a.text)
			}
			if !caller.Limited() {
				continue
			}
			named := g.ask(request+"?domain=shop", "domain=shop", "Authorization", "Bearer "+key)
			if strings.Contains(a.text+named.text, hidden) {
				t.Errorf("%s shows a policy or key of another domain", a.request)
			}
		}
	}
}

func TestTheClusterPageShowsAndDrainsMembers(t *testing.T) {
	bubble.Run(t, testTheClusterPageShowsAndDrainsMembers)
}

func testTheClusterPageShowsAndDrainsMembers(t *testing.T) {
	g := startGuarded(t, 2)
	cookie, id := g.logIn(g.key), g.Nodes[1].ID()
	nodetest.Eventually(t, "the other node takes the cookie, and has the memory of both", func() error {
		answer := g.open(1, "GET /ui/cluster", "", "Cookie", cookie)
		defer func() { _ = answer.Body.Close() }()
		text, _ := io.ReadAll(answer.Body)
		if page := string(text); strings.Count(page, ">up<") != 2 || strings.Count(page, `class="bar"`) != 2 || strings.Count(page, "h.8") != 1024 {
			return errors.New(page)
		}
		return nil
	})
	if a := g.ask("GET /ui/cluster", "", "Cookie", g.logIn(g.newKey("rita", "reader", "*").GetKey())); strings.Contains(a.text, "/drain") {
		t.Error("a reader is offered a drain")
	}
	g.ask("GET /ui/cluster/drain?node="+id, "", "Cookie", cookie).is(http.StatusOK, `data-test="confirm"`)
	g.ask("POST /ui/cluster/drain", "node=%3Cb%3E", "Cookie", cookie).is(http.StatusNotFound, "&lt;b&gt;")
	for _, step := range [][2]string{{"", ">leaving<"}, {"1", "takes partitions"}} {
		done := g.ask("POST /ui/cluster/drain", "node="+id+"&undo="+step[0], "Cookie", cookie).is(http.StatusSeeOther)
		nodetest.Eventually(t, "the page says "+step[1], func() error {
			if a := g.ask("GET "+done.Header.Get("Location"), "", "Cookie", cookie); !strings.Contains(a.text, step[1]) {
				return errors.New(a.text)
			}
			return nil
		})
	}
}

func TestKeysAreMadeOnceAndAuditedNewestFirst(t *testing.T) {
	bubble.Run(t, testKeysAreMadeOnceAndAuditedNewestFirst)
}

func testKeysAreMadeOnceAndAuditedNewestFirst(t *testing.T) {
	g := startGuarded(t, 1)
	cookie := g.logIn(g.key)
	g.ask("POST /ui/access", "name=olga&role=operator&domains=shop&days=x", "Cookie", cookie).is(http.StatusBadRequest, `value="olga"`, `"operator" checked`)
	made := g.ask("POST /ui/access", "name=olga&role=operator&domains=shop,+blog&days=30", "Cookie", cookie).is(http.StatusOK, "ends in 30 days")
	key := regexp.MustCompile(`weir_\w{12}_[\w-]+`).FindString(made.text)
	g.logIn(key)
	if a := g.ask("GET /ui/access", "", "Cookie", cookie).is(http.StatusOK, "olga"); strings.Contains(a.text, key) {
		t.Error("the key is shown again")
	}
	g.ask("GET /ui/access/revoke?id="+key[5:17], "", "Cookie", cookie).is(http.StatusOK, "olga", "cannot be undone")
	g.ask("POST /ui/access/revoke", "reason=mine&id="+g.key[5:17], "Cookie", cookie).is(http.StatusConflict, `value="mine"`)

	var want []string
	for i := range 60 {
		name := fmt.Sprintf("made-%02d", i)
		g.newKey(name, "reader", "*")
		want = slices.Insert(want, 0, name)
	}
	nodetest.Eventually(t, "two pages have all keys, the newest first", func() error {
		first := g.ask("GET /ui/audit?actor=admin", "", "Cookie", cookie).is(http.StatusOK, "audit-head", `&lt;script&gt;\x1b`)
		cursor := regexp.MustCompile(`cursor=\d+`).FindString(first.text)
		second := g.ask("GET /ui/audit?actor=admin&"+cursor, "", "Cookie", cookie)
		if got := slices.Compact(regexp.MustCompile(`made-\d\d`).FindAllString(first.text+second.text, -1)); !slices.Equal(got, want) {
			return fmt.Errorf("the pages have %v", got)
		}
		return nil
	})
	g.ask("GET /ui/audit?actor=bootstrap", "", "Cookie", cookie).is(http.StatusOK, "the first admin")
	g.ask("GET /ui/audit?action="+url.QueryEscape("<none>"), "", "Cookie", cookie).is(http.StatusOK, "no such record")
	g.ask("GET /ui/audit?cursor=x", "", "Cookie", cookie).is(http.StatusBadRequest)
}

func TestBrowsersFindTheDashboard(t *testing.T) { bubble.Run(t, testBrowsersFindTheDashboard) }

func testBrowsersFindTheDashboard(t *testing.T) {
	g := startGuarded(t, 1)
	g.ask("GET /", "", "Accept", "text/html,*/*;q=0.8").is(http.StatusSeeOther, "/ui/\n")
	g.ask("GET /ui", "").is(http.StatusTemporaryRedirect, "/ui/\n")
	g.ask("GET /", "", "Accept", "*/*").is(http.StatusNotFound, "there is nothing at /")
}
