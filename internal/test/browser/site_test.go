//go:build slow

package browser

import (
	"context"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// shop is the document of all tests. Every name has a hyphen, which tells it from the fixed parts of a path.
const shop = `domain: web-shop
policies:
  - name: per-user
    key: [user]
    limits: [{algorithm: sliding_log, rate: 2/hour}]
  - name: per-address
    mode: shadow
    key: [client_ip]
    limits: [{algorithm: sliding_log, rate: 1/hour}]
`

// A site is a cluster that has the document shop. Tabs look at its first node.
type site struct {
	*nodetest.Cluster
	t        *testing.T
	node     *nodetest.Node
	ctx      context.Context // has adminKey
	adminKey string          // if auth is on
}

func withAuth(cfg *node.Config) { cfg.Auth = "on" }

func startSite(t *testing.T, nodes int, changes ...func(*node.Config)) *site {
	t.Helper()
	c := nodetest.Start(t, nodes, append(changes, func(cfg *node.Config) { cfg.Manual = weir.Manual })...)
	s := &site{Cluster: c, t: t, node: c.Nodes[0], ctx: t.Context()}
	if s.node.Config.Auth == "on" {
		admin, err := weirv1.NewAuthClient(s.node.Conn).Bootstrap(s.ctx, &weirv1.BootstrapRequest{})
		if err != nil {
			t.Fatal(err)
		}
		s.adminKey = admin.GetKey()
		s.ctx = metadata.AppendToOutgoingContext(s.ctx, "authorization", "Bearer "+s.adminKey)
	}
	s.apply(shop)
	return s
}

func (s *site) apply(document string) {
	s.t.Helper()
	if _, err := s.Cluster.Cluster.Apply(s.ctx, s.node, document); err != nil {
		s.t.Fatal(err)
	}
}

// subscribe adds a metered plan, and a customer of it that has a name and a grant and was denied.
func (s *site) subscribe() {
	s.t.Helper()
	s.apply(`{domain: llm-api, clients: {attribute: api_key}, policies: [{name: paid-plan, key: [api_key], meter: true,
  limits: [{name: budget, algorithm: fixed_window, rate: 20000000/month, cost: {attribute: microusd}}]}]}`)
	record := `{"domain":"llm-api","id":"sk-1","labels":{"name":"Acme"},"grants":{"pi_1":{"limit":"paid-plan/budget","amount":1000000}}}`
	changes := []*weirv1.RecordChange{{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(record)}}}
	if _, err := s.node.Admin.ChangeRecords(s.ctx, &weirv1.ChangeRecordsRequest{Changes: changes, ChangeReason: "sign-up"}); err != nil {
		s.t.Fatal(err)
	}
	for range 2 {
		attributes := []*weirv1.Attribute{{Key: "api_key", Value: "sk-1"}, {Key: "microusd", Value: "15000000"}}
		if _, err := s.node.Limiter.Check(s.ctx, &weirv1.CheckRequest{Domain: "llm-api", Attributes: attributes}); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *site) newTab() *tab {
	s.t.Helper()
	return newTab(s.t, "http://"+s.node.Addresses().HTTP)
}

// check asks for one request of a user.
func (s *site) check(user string) *weirv1.CheckResponse {
	s.t.Helper()
	answer, err := s.node.Limiter.Check(s.ctx, &weirv1.CheckRequest{Domain: "web-shop", Attributes: []*weirv1.Attribute{
		{Key: "user", Value: user}, {Key: "client_ip", Value: "192.0.2.7"}, {Key: "path", Value: "/cart"}, {Key: "user_agent", Value: user},
	}})
	if err != nil {
		s.t.Fatal(err)
	}
	return answer
}

// deny has a user denied at least n times.
func (s *site) deny(user string, n int) {
	s.t.Helper()
	for range 2 + n {
		s.check(user)
	}
}

// logIn fills in the login page, which the tab shows, by keyboard.
func (b *tab) logIn(key string) {
	b.t.Helper()
	b.tabTo(marked("login-key"))
	b.write(key)
	b.follow(marked("login"))
}

// links lists where the links and the GET forms of a page lead, but for links to files, which state a type.
const links = `[
	...[...document.querySelectorAll("a[href]:not([download], [type])")].map((a) => a.href),
	...[...document.querySelectorAll("form:not([method=post i])")].map((f) =>
		new URL(f.getAttribute("action") || "", location).href.split(/[?#]/)[0] + "?" + new URLSearchParams(new FormData(f))),
]`

// variable matches the parts of a path that name a domain, a policy, a version or a member.
var variable = regexp.MustCompile(`[^/]*[-0-9][^/]*`)

// traits returns what may make an address another kind of page: its path, and each name of a parameter.
func traits(u *url.URL) []string {
	path := variable.ReplaceAllString(u.Path, "*")
	found := []string{path}
	for name, values := range u.Query() {
		if values[0] == "hour" { // usage by hour has a chart
			found = append(found, path+"?hour")
		} else if name != "window" && values[0] != "" {
			found = append(found, path+"?"+name)
		}
	}
	return found
}

// crawl opens one address of each kind of page that can be reached from /ui/, and calls visit there. The manual
// has a test of its own.
func (b *tab) crawl(visit func(path string)) (paths []string) {
	b.t.Helper()
	paths, seen := []string{"/ui/"}, map[string]bool{"/ui/": true}
	for i := 0; i < len(paths); i++ {
		b.open(paths[i])
		for _, link := range eval[[]string](b, links) {
			u, err := url.Parse(link)
			b.must(err)
			if "http://"+u.Host != b.origin || !strings.HasPrefix(u.Path, "/ui/") || strings.HasPrefix(u.Path, "/ui/manual/") {
				continue
			}
			known := len(seen)
			for _, trait := range traits(u) {
				seen[trait] = true
			}
			if len(seen) > known {
				paths = append(paths, u.RequestURI())
			}
		}
		visit(paths[i])
	}
	return paths
}
