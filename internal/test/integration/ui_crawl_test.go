package integration

import (
	"fmt"
	"html"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/dashboard"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/incidentstest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const crawledShop = `domain: shop
clients: {attribute: api_key}
policies:
  - {name: pace, key: [client_ip], limits: [{algorithm: fixed_window, rate: 10000/1m}]}
  - {name: plan, key: [api_key], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 500/month, cost: {attribute: usd_cents}}]}
  - {name: seats, key: [member], meter: true, limits: [{name: calls, algorithm: fixed_window, rate: 2/month}]}
  - {name: pairs, key: [team, tool], meter: true, limits: [{name: calls, algorithm: fixed_window, rate: 2/month}]}
`

// linkedPages stands for the manual, so that an edit of a page does not repeat the tests of this package.
// Packages monitoring and repo check that the real pages exist.
var linkedPages = fstest.MapFS{
	"docs/README.md": {}, "docs/runbooks.md": {}, "docs/fleets.md": {}, "docs/nodes.md": {}, "docs/quotas.md": {}, "docs/sdks.md": {},
}

// A crawledSite is a cluster that has something to show on every page.
type crawledSite struct {
	keysSite
	cluster *nodetest.Cluster
}

func startCrawledSite(t *testing.T) crawledSite {
	clock := incidentstest.NewClock()
	c := nodetest.Start(t, 2, func(c *node.Config) { c.Clock, c.Manual = clock, linkedPages })
	s := crawledSite{keysSite{t, c.Nodes[0]}, c}
	c.Apply(s.node, strings.Replace(crawledShop, "500/month", "400/month", 1))
	c.Apply(s.node, crawledShop)
	c.Apply(s.node, "{domain: blog, policies: [{name: posts, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 9/month}]}]}")
	attacked := &attackedSite{Cluster: c, t: t, clock: clock, random: rand.New(rand.NewPCG(1, 2))}
	attacked.rounds(6, 0)
	attacked.rounds(3, 20*usualRate)
	s.changeClient(`"id":"sk-ann","labels":{"name":"Ann Smith"}`)
	c.Agree(time.Minute)
	s.traffic()
	in := &weirv1.CreateKeyRequest{Name: "temp", Roles: []string{"reader"}, Domains: []string{"*"}, ExpiresIn: durationpb.New(oneDay)}
	if _, err := weirv1.NewAuthClient(s.node.Conn).CreateKey(t.Context(), in); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s crawledSite) traffic() {
	for range 3 {
		s.check("api_key=sk-ann", "usd_cents=200")
		s.check("api_key=sk-guest", "usd_cents=200")
		s.check("member=bo")
		s.check("team=red", "tool=saw")
	}
}

// fetch gets a page from a node or posts a form to it, and follows redirects. It may be called concurrently.
func fetch(t *testing.T, n *nodetest.Node, path string, form url.Values) (status int, at, page string) {
	address := "http://" + n.Addresses().HTTP + path
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	if form != nil {
		r, _ = http.NewRequestWithContext(t.Context(), http.MethodPost, address, strings.NewReader(form.Encode()))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Error(err)
		return 0, "", ""
	}
	defer func() { _ = answer.Body.Close() }()
	body, _ := io.ReadAll(answer.Body) // the checks of a part fail
	return answer.StatusCode, answer.Request.URL.RequestURI(), string(body)
}

var (
	pageLinks   = regexp.MustCompile(`(?s)<a [^>]*href="(/ui/[^"]*)"[^>]*>(.*?)</a>`)
	linkedNames = regexp.MustCompile(`<bdi[^>]*>([^<]+)</bdi>`)
	pageForms   = regexp.MustCompile(`(?s)<form [^>]*method="post" action="([^"]*)"[^>]*>(.*?)</form>`)
	formFields  = regexp.MustCompile(`(?s)<input ([^>]*)>|<select (name="\w+")>(<option[^>]*>)|<textarea ([^>]*)>\n?(.*?)</textarea>`)
	longNames   = regexp.MustCompile(`[\d.:]{7,}|/security/[^/?]+`)
)

// A pageLink is a link with the page that has it.
type pageLink struct{ from, to, label string }

// kindOfLink is the same for links that differ only in their windows, or in the addresses of an attack.
func kindOfLink(address string) string {
	u, _ := url.Parse(address)
	query := u.Query()
	query.Del("window")
	query.Del("cursor")
	return u.Path + "?" + longNames.ReplaceAllString(query.Encode(), "")
}

// crawl visits one link of each kind, breadth first from some pages, until visit returns false.
func (s crawledSite) crawl(visit func(l pageLink, status int, page string) bool, starts ...string) {
	var queue []pageLink
	for _, to := range starts {
		queue = append(queue, pageLink{to: to})
	}
	for seen := map[string]bool{}; len(queue) > 0; queue = queue[1:] {
		l := queue[0]
		if seen[kindOfLink(l.to)] || strings.HasPrefix(l.from, dashboard.ManualPath) {
			continue
		}
		seen[kindOfLink(l.to)] = true
		status, _, page := fetch(s.T, s.node, l.to, nil)
		if !visit(l, status, page) {
			return
		}
		for _, m := range pageLinks.FindAllStringSubmatch(page, -1) {
			to, _, _ := strings.Cut(html.UnescapeString(m[1]), "#")
			queue = append(queue, pageLink{l.to, to, m[2]})
		}
	}
}

// patternsOf returns a function that gives the pattern of the dashboard which serves a request.
func patternsOf() func(method, address string) string {
	mux := http.NewServeMux()
	for pattern := range dashboard.CallsByPattern() {
		mux.Handle(pattern, http.NotFoundHandler())
	}
	return func(method, address string) string {
		u, _ := url.Parse(address)
		_, pattern := mux.Handler(&http.Request{Method: method, URL: u})
		return pattern
	}
}

func TestEveryLinkOpensWhatItNames(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, links := startCrawledSite(t), 0
		s.crawl(func(l pageLink, status int, page string) bool {
			links++
			_, main, isPage := strings.Cut(page, "<main")
			if status != http.StatusOK {
				t.Errorf("%s links to %s, which has the status %d: %.300s", l.from, l.to, status, textOf(main))
			}
			if !isPage || strings.HasPrefix(l.to, dashboard.ManualPath) {
				return true
			}
			to, _ := url.Parse(l.to)
			named := []string{to.Query().Get("domain"), to.Query().Get("policy")}
			for _, m := range linkedNames.FindAllStringSubmatch(l.label, -1) {
				for pair := range strings.FieldsSeq(m[1]) {
					named = append(named, pair[strings.Index(pair, "=")+1:])
				}
			}
			for _, name := range named {
				if !strings.Contains(main, name) {
					t.Errorf("%s links to %s, which lacks %q", l.from, l.to, name)
				}
			}
			for _, deadEnd := range []string{"No key with exactly this value", `data-test="error"`} {
				if strings.Contains(main, deadEnd) {
					t.Errorf("%s links to %s, which says: %.300s", l.from, l.to, textOf(main))
				}
			}
			return true
		}, "/ui/")
		if links < 100 {
			t.Errorf("only %d links were followed", links)
		}
		for _, from := range []string{"/ui/", "/ui/keys", "/ui/usage", "/ui/policies", "/ui/cost"} {
			_, main, _ := strings.Cut(s.page(from+"?domain=shop&window=1h", nil, http.StatusOK), `id="live-notices"`)
			for _, m := range pageLinks.FindAllStringSubmatch(main, -1) {
				to, _ := url.Parse(html.UnescapeString(m[1]))
				filters := slices.Contains([]string{"/ui/keys", "/ui/usage", "/ui/policies", "/ui/violations"}, to.Path)
				if filters && (to.Query().Get("domain") != "shop" || to.Query().Get("window") == "") {
					t.Errorf("%s links to %s, without its domain or its window", from, to)
				}
			}
		}
	})
}

// A pageForm is a posted form as a browser would send it.
type pageForm struct {
	action string
	fields url.Values
}

// formsOf returns the posted forms of a page. Fields that the page leaves empty get the values of typed.
func formsOf(page string, typed map[string]string) (forms []pageForm) {
	attribute := func(tag, name string) string {
		_, rest, _ := strings.Cut(" "+tag, " "+name+`="`)
		value, _, _ := strings.Cut(rest, `"`)
		return html.UnescapeString(value)
	}
	for _, m := range pageForms.FindAllStringSubmatch(page, -1) {
		f := pageForm{html.UnescapeString(m[1]), url.Values{}}
		for _, field := range formFields.FindAllStringSubmatch(m[2], -1) {
			tag := field[1] + field[2] + " " + field[3] + field[4]
			name, value := attribute(tag, "name"), attribute(tag, "value")+html.UnescapeString(field[5])
			if value == "" && attribute(tag, "type") != "hidden" {
				value = typed[name]
			}
			if name != "" && (attribute(tag, "type") != "checkbox" || value == typed[name]) {
				f.fields.Add(name, value)
			}
		}
		forms = append(forms, f)
	}
	return forms
}

// changeable returns what forms can change.
func (s crawledSite) changeable() string {
	s.cluster.Agree(time.Minute)
	var b strings.Builder
	for _, path := range []string{"/v1/clients/shop", "/v1/lists/shop", "/v1/policies/shop"} {
		b.WriteString(s.page(path, nil, http.StatusOK))
	}
	head, _ := weirv1.NewAuditClient(s.node.Conn).Head(s.Context(), &weirv1.AuditHeadRequest{})
	used := cellsOf(s.page("/ui/keys/one?domain=shop&policy=seats&key.member=bo", nil, http.StatusOK), "Used")
	return fmt.Sprint(b.String(), head.GetIndex(), used)
}

// Each form that can be reached is sent to two nodes at once. After all the others, it is sent a third time.
func TestEveryFormActsOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, patternOf := startCrawledSite(t), patternsOf()
		typed := map[string]string{
			"why": "a test", "reason": "a test", "name": "olga", "role": "reader", "domains": "shop", "days": "9", "id": "sk-new", "amount": "1",
			"until": time.Unix(0, s.node.Config.Clock.Now()).AddDate(0, 0, 2).Format(time.DateOnly), "tier": "gold", "day": "9", "text": "Ann", "alert": "WeirChecksFail",
		}
		var sent []pageForm
		kinds, patterns := map[string]bool{}, map[string]bool{"POST /ui/customers": true} // a search changes nothing
		// send returns the address of the page that follows.
		var send func(f pageForm) string
		send = func(f pageForm) (next string) {
			var status [2]int
			var at, pages [2]string
			var clicks sync.WaitGroup
			for i, n := range s.cluster.Nodes {
				clicks.Go(func() { status[i], at[i], pages[i] = fetch(t, n, f.action, f.fields) })
			}
			clicks.Wait()
			if status != [2]int{http.StatusOK, http.StatusOK} {
				t.Fatalf("%v: status %v:\n%s\n%s", f, status, textOf(pages[0]), textOf(pages[1]))
			}
			if f.fields.Has("ask") || (f.fields.Has("planned") && !f.fields.Has("step")) {
				confirmed := slices.DeleteFunc(formsOf(pages[0], typed), func(o pageForm) bool { return o.action != f.action })[0]
				confirmed.fields.Set("step", "apply")
				if strings.Contains(f.fields.Get("text"), "# in stages") {
					confirmed.fields.Set("step", "rollout")
				}
				return send(confirmed)
			}
			sent, patterns[patternOf(http.MethodPost, f.action)] = append(sent, f), true
			secrets := regexp.MustCompile(`weir_\w{12}_[\w-]+`).FindAllString(pages[0]+pages[1], -1)
			if repeated := strings.Count(pages[0]+pages[1], `data-test="repeated"`); repeated != 1 && (len(secrets) != 2 || secrets[0] != secrets[1]) {
				t.Errorf("%v: %d of two responses say that the form was repeated", f, repeated)
			}
			s.cluster.Agree(time.Minute)
			s.page(at[0], nil, http.StatusOK)
			return at[0]
		}
		edit := func(comment string) {
			f := formsOf(s.page("/ui/policies/shop/~edit", nil, http.StatusOK), typed)[0]
			f.fields.Set("text", strings.Replace(crawledShop, "10000/1m", fmt.Sprint(20000+len(sent), "/1m"), 1)+comment)
			send(f)
		}
		// A form leads to the page that has its undo, so the search begins there.
		sendAll := func(starts ...string) {
			for from := starts[0]; from != ""; {
				origins := append([]string{from}, starts...)
				from = ""
				s.crawl(func(_ pageLink, _ int, page string) bool {
					for _, f := range slices.Backward(formsOf(page, typed)) {
						pattern := patternOf(http.MethodPost, f.action)
						kind := pattern + f.fields.Get("what") + f.fields.Get("undo") + f.fields.Get("end")
						if !kinds[kind] && pattern != "POST /ui/customers" && !f.fields.Has("planned") {
							kinds[kind], from = true, send(f)
							return false
						}
					}
					return true
				}, origins...)
			}
		}
		for _, move := range []string{"abort", "promote"} {
			edit("# in stages\n")
			address := s.find(s.page("/ui/policies/shop", nil, http.StatusOK), `href="([^"]*)" data-test="`+move)
			send(formsOf(s.page(address, nil, http.StatusOK), typed)[0])
		}
		edit("")
		sendAll("/ui/keys/one?domain=shop&policy=seats&key.member=bo", "/ui/customers?value=Ann", "/ui/alerts/silence", "/ui/")
		for _, pattern := range slices.Sorted(maps.Keys(dashboard.CallsByPattern())) {
			if strings.HasPrefix(pattern, "POST ") && !patterns[pattern] {
				t.Errorf("no form was sent to %s", pattern)
			}
		}
		s.traffic()
		before := s.changeable()
		for _, f := range sent {
			status, _, page := fetch(t, s.cluster.Nodes[1], f.action, f.fields)
			if after := s.changeable(); status != http.StatusOK || after != before {
				t.Fatalf("%v, sent again: status %d, and a change from\n%s\nto\n%s\n%s", f, status, before, after, textOf(page))
			}
			if _, _, page := fetch(t, s.node, f.action, nil); strings.Contains(page, "no such page") {
				t.Errorf("%s cannot be opened", f.action)
			}
		}
	})
}
