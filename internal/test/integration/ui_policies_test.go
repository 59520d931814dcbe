package integration

import (
	"flag"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var manyPolicies = flag.Int("policies", 1000, "how many policies TestPolicyPagesStayLight applies")

const policyShop = `
# <b>shop</b>
domain: shop
policies:
  - name: edit
    key: [user]
    limits: [{algorithm: fixed_window, rate: 2/30d}]

  # a trial
  - name: ".."
    mode: shadow
    key: [user]
    limits: [{algorithm: fixed_window, rate: 1/30d}]
`

// A policySite is the dashboard of one node.
type policySite struct {
	*testing.T
	cluster *nodetest.Cluster
	admin   weirv1.AdminClient
}

func startPolicySite(t *testing.T, documents ...string) policySite {
	c := nodetest.Start(t, 1)
	s := policySite{t, c, weirv1.NewAdminClient(nodetest.Dial(t, c.Nodes[0].Addresses().GRPC))}
	for _, text := range documents {
		s.apply(text)
	}
	return s
}

func (s policySite) apply(text string) { s.cluster.Apply(s.cluster.Nodes[0], text) }

// visit gets a page, or posts a body. The answer must have each of the texts, and none of those after a "!".
func (s policySite) visit(path, body string, status int, texts ...string) string {
	s.Helper()
	r, err := http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+s.cluster.Nodes[0].Addresses().HTTP+path, strings.NewReader(body))
	if err != nil {
		s.Fatal(err)
	}
	if r.Close = true; body != "" {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if strings.HasPrefix(body, "{") {
		r.Header.Set("Content-Type", "application/json")
	}
	got, err := http.DefaultClient.Do(r)
	if err != nil {
		s.Fatal(err)
	}
	defer func() { _ = got.Body.Close() }()
	answer, err := io.ReadAll(got.Body)
	_, page, isPage := strings.Cut(string(answer), "<main")
	if err != nil || got.StatusCode != status {
		s.Fatalf("%s: status %d, %v; want %d\n%.3000s", path, got.StatusCode, err, status, page)
	}
	if !isPage {
		page = string(answer)
	}
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(page, text) == absent {
			s.Errorf("%s: has %q is %v\n%.3000s", path, text, absent, page)
		}
	}
	return string(answer)
}

var policyFields = regexp.MustCompile(`(?s)<input type="hidden" name="(\w+)" value="([^"]*)"|<textarea[^>]* name="(\w+)"[^>]*>\n?(.*?)</textarea>`)

// policyForm returns the form of a page as a browser sends it, with some fields set.
func policyForm(page string, set url.Values) string {
	form := url.Values{}
	for _, m := range policyFields.FindAllStringSubmatch(page, -1) {
		form.Set(m[1]+m[3], strings.ReplaceAll(html.UnescapeString(m[2]+m[4]), "\n", "\r\n"))
	}
	maps.Copy(form, set)
	return form.Encode()
}

func TestPolicyPagesShow(t *testing.T) { bubble.Run(t, testPolicyPagesShow) }

func testPolicyPagesShow(t *testing.T) {
	s := startPolicySite(t, policyShop, "domain: .\npolicies: [{name: history, key: [], limits: [{algorithm: token_bucket, rate: 5/s, burst: 9}]}]\n",
		"domain: '*'\npolicies: [{name: all, key: [client_ip], limits: [{algorithm: fixed_window, rate: 9/month}]}]\n")
	for _, user := range []string{"<script>", "<script>", "<script>", "<script>", `a\n\u001b`} {
		s.visit("/v1/check", `{"domain":"shop","attributes":{"user":"`+user+`"}}`, 200)
	}
	for path, texts := range map[string][]string{
		"":                              {`href="/ui/policies/shop/~.."`, "2 in 30d", "5 per second, bursts of 9", "9 per calendar month", "40%", "60%", "1 to 4 of 4"},
		"?name=HIST&page=7":             {"1 to 1 of 1", `href="/ui/policies/~./history"`},
		"?domain=none":                  {"No policy matches"},
		"/shop":                         {"&lt;b&gt;shop", `class="mark"`, `data-test="version-row"`, `data-test="edit"`, `!data-test="rollback"`},
		"/shop?done=99":                 {`!data-test="done"`},
		"/shop/edit":                    {"rate: 2/30d", "!a trial", "!rate: 1/30d", "&lt;script&gt;", "!<script>", "!\x1b", `class="mark"`},
		"/shop/edit?rate=1/10m&window=": {"1 of its 2 busiest", ">about 3<", "75%"},
		"/shop/edit?rate=4/m&window=1m": {"No key would be denied more"},
		"/shop/edit?rate=1/month":       {"1 of its 2 busiest", "longer than the 24h"},
		"/shop/edit?rate=%3Cfast%3E":    {`id="bad-rate"`, "!<fast>"},
		"/shop/~..":                     {"rate: 1/30d", "Would be denied"},
		"/~./history":                   {"for all requests together"},
		"/%2A":                          {"apply in all domains", `data-test="policy-row"`},
		"/shop/_inline":                 {"stands for inline limits"},
		"/shop/list:bots":               {"the list bots"},
		"/_other/_other":                {"lack of memory"},
		"/none":                         {"has no policies", "Add policies"},
		"/~new?domain=none":             {"domain: &#34;none&#34;"},
		"/shop/~diff":                   {`data-test="plan-entry"`, "<ins><b>+"},
		"/shop/~text":                   {policyShop},
	} {
		s.visit("/ui/policies"+path, "", 200, texts...)
	}
	for path, status := range map[string]int{
		"?page=x": 400, "?sort=x": 400, "/~new?domain=a+b": 400, "/a%20b/~edit": 400, "/shop/~diff?to=99": 404, "/shop/~rollback": 400,
		"/shop/~rollback?to=99": 404, "/none/~text": 404,
	} {
		s.visit("/ui/policies"+path, "", status, `data-test="error"`)
	}
}

func TestPolicyEditAndRollback(t *testing.T) { bubble.Run(t, testPolicyEditAndRollback) }

func testPolicyEditAndRollback(t *testing.T) {
	s := startPolicySite(t, policyShop)
	const edit = "/ui/policies/shop/~edit"
	opened := s.visit(edit, "", 200)
	with := func(old, changed string) url.Values {
		return url.Values{"text": {strings.ReplaceAll(strings.Replace(policyShop, old, changed, 1), "\n", "\r\n")}}
	}
	s.visit(edit, policyForm(opened, nil), 200, "No change", `!data-test="apply"`)
	s.visit(edit, policyForm(opened, with("2/30d", "</textarea>")), 400, "Line 7, column", "rate: &lt;/textarea&gt;}]\n\n", `!data-test="apply"`)
	s.visit(edit, policyForm(opened, with("domain: shop", "domain: other")), 400, `!data-test="apply"`)
	s.visit(edit, "text=x", 400, "is missing")

	planned := s.visit(edit, policyForm(opened, with("2/30d", "3/30d")), 200, "2/30d -&gt; 3/30d", "<i>7</i><del>", "1 added (+), 1 removed")
	apply, unplanned := url.Values{"step": {"apply"}, "reason": {"<more>"}}, with("2/30d", "4/30d")
	maps.Copy(unplanned, apply)
	s.visit(edit, policyForm(planned, unplanned), 200, "after the plan", "2/30d -&gt; 4/30d")
	s.visit(edit, policyForm(planned, url.Values{"step": {"apply"}}), 400, "say why", `data-test="apply"`)
	s.visit("/ui/policies/shop/~text", "", 200, policyShop)
	done := s.visit(edit, policyForm(planned, apply), 200, `data-test="done"`, "dashboard: &lt;more&gt;")
	s.visit("/ui/policies/shop/~text", "", 200, strings.Replace(policyShop, "2/30d", "3/30d", 1))

	late := s.visit(edit, policyForm(planned, unplanned), 409, "Somebody else changed", "3/30d", "4/30d", `!data-test="apply"`)
	onto := regexp.MustCompile(`name="onto" value="(\d+)"`).FindStringSubmatch(late)[1:]
	s.visit(edit, policyForm(late, url.Values{"onto": onto}), 200, "3/30d -&gt; 4/30d")

	back := regexp.MustCompile(`href="([^"]+)" data-test="rollback"`).FindStringSubmatch(done)[1]
	shown := s.visit(back, "", 200, "3/30d -&gt; 2/30d")
	s.apply("domain: shop\npolicies: []\n")
	s.visit(back, policyForm(shown, apply), 409, "Its policies were removed")
	s.visit(back, policyForm(s.visit(back, "", 200), apply), 200, "Rolled back to version")
	s.visit("/ui/policies/shop/~text", "", 200, policyShop)

	const fresh = "/ui/policies/~../~edit"
	s.visit(fresh, policyForm(s.visit(fresh, policyForm(s.visit(fresh, "", 200), nil), 200), apply), 200, `data-test="done"`, "100 per minute")
}

// The editor must offer the stored text, and neither that of an emergency nor the candidate of a rollout.
func TestPolicyPagesInEmergencyAndRollout(t *testing.T) {
	bubble.Run(t, testPolicyPagesInEmergencyAndRollout)
}

func testPolicyPagesInEmergencyAndRollout(t *testing.T) {
	s := startPolicySite(t, policyShop)
	_, err := s.admin.StartEmergency(s.Context(), &weirv1.StartEmergencyRequest{
		Name: "flood", ForNanos: int64(time.Hour), ChangeReason: "bots",
		Documents: []*weirv1.Document{{Text: "domain: shop\npolicies: [{name: stop, key: [], limits: [{algorithm: token_bucket, rate: 1/s}]}]\n"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	started, err := s.admin.StartRollout(s.Context(), &weirv1.StartRolloutRequest{
		Stages: []string{"25", "100"}, ChangeReason: "try",
		Documents: []*weirv1.Document{{Text: policyShop + "  - {name: fresh, key: [], limits: [{algorithm: token_bucket, rate: 7/s}]}\n"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	candidate := fmt.Sprint(started.GetPolicyVersion())
	s.visit("/ui/policies", "", 200, "Emergency flood", "Rollout in", ">emergency<", "new in rollout", "1 to 4 of 4")
	s.visit("/ui/policies/shop", "", 200, "!# emergency", `!data-test="rollback"`)
	s.visit("/ui/policies/shop/emergency:flood:stop", "", 200, "It ends with emergency:flood")
	s.visit("/ui/policies/shop/~..", "", 200, "rate: 1/30d", "!# emergency")
	s.visit("/ui/policies/shop/fresh", "", 200, "rate: 7/s}")
	s.visit("/ui/policies/shop/~diff?to="+candidate, "", 200, "1 added (+), 0 removed")
	s.visit("/ui/policies/shop/~rollback?to="+candidate, "", 400)
	s.visit("/ui/policies/shop/~edit", "", 200, "!# emergency", "!fresh")
	abort := &weirv1.MoveRolloutRequest{Domain: "shop", Move: weirv1.RolloutMove_ROLLOUT_MOVE_ABORT, ChangeReason: "no"}
	if _, err := s.admin.MoveRollout(s.Context(), abort); err != nil {
		t.Fatal(err)
	}
	s.visit("/ui/policies/shop", "", 200, ">start rollout<", ">abort rollout<")
}

func TestPolicyPagesStayLight(t *testing.T) { bubble.Run(t, testPolicyPagesStayLight) }

func testPolicyPagesStayLight(t *testing.T) {
	var text strings.Builder
	text.WriteString("domain: big\npolicies:\n")
	for i := range *manyPolicies {
		fmt.Fprintf(&text, "  - name: p%d\n    match: {plan: v%d}\n    key: [user]\n    limits: [{algorithm: token_bucket, rate: 10/s}]\n", i, i)
	}
	s := startPolicySite(t, text.String())
	for _, path := range []string{"", "?page=20&sort=denied", "/big", "/big/p999", "/big/~diff", "/big/~diff?skip=200"} {
		began := time.Now()
		size := len(s.visit("/ui/policies"+path, "", 200))
		if t.Logf("%s: %d bytes in %v", path, size, time.Since(began)); size > 110_000 { // styles and script take the rest of 150 kB
			t.Errorf("%s has %d bytes", path, size)
		}
	}
}

func TestPolicyChangesFollowTheCaller(t *testing.T) { bubble.Run(t, testPolicyChangesFollowTheCaller) }

func testPolicyChangesFollowTheCaller(t *testing.T) {
	g := startGuarded(t, 1)
	text := strings.Replace(policyShop, "domain: shop", "domain: .", 1)
	for _, text := range []string{text, text + "# again\n"} {
		if _, err := g.Cluster.Cluster.Apply(g.admin, g.Nodes[0], text); err != nil {
			t.Fatal(err)
		}
	}
	reader, operator := "Bearer "+g.newKey("rita", "reader", ".").GetKey(), "Bearer "+g.newKey("otto", "operator", ".").GetKey()
	for path, offer := range map[string]string{"": "new-domain", "/~.": "rollback", "/~.?": "edit", "/~./edit": "edit"} {
		offer = `data-test="` + offer + `"`
		g.ask("GET /ui/policies"+path, "", "Authorization", operator).is(200, offer)
		if a := g.ask("GET /ui/policies"+path, "", "Authorization", reader).is(200); strings.Contains(a.text, offer) {
			t.Errorf("%s: a reader sees %s", path, offer)
		}
	}
	const edit = "/ui/policies/~./~edit"
	opened := g.ask("GET "+edit, "", "Authorization", operator).text
	g.ask("POST "+edit, policyForm(opened, url.Values{"text": {policyShop}}), "Authorization", operator).is(400)
	planned := g.ask("POST "+edit, policyForm(opened, url.Values{"text": {text}}), "Authorization", operator).is(200, "only the text").text
	applied := g.ask("POST "+edit, policyForm(planned, url.Values{"step": {"apply"}, "reason": {"tidy"}}), "Authorization", operator).is(303)
	g.ask("GET "+applied.Header.Get("Location"), "", "Authorization", reader).is(200, "otto: tidy")
}
