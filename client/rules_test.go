package client_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const sitePolicies = `domain: site
policies:
  - {name: login, routes: [POST /login], key: [client], response: {status: 403}, limits: [{rate: 2/h}]}
  - {name: free, group: plan, match: {path: /api}, key: [client], limits: [{rate: 3/month}]}
  - {name: pro, group: plan, match: {path: /api, client.tier: pro}, key: [client], limits: [{rate: 10/month}]}
`

// startBehindCable starts some nodes with a document, and connects a client with FailLocal to the first through a cable.
func startBehindCable(t *testing.T, nodes int, policies string, opts ...client.Option) *outage {
	t.Helper()
	cluster := nodetest.Start(t, nodes)
	o := &outage{cluster: cluster, node: cluster.Nodes[0], cable: newCable(t, cluster.Nodes[0].Addresses().GRPC)}
	cluster.Apply(o.node, policies)
	o.admin, o.local = connect(t, o.node.Addresses().GRPC), connect(t, o.addr, append(opts, client.WithNoAnswer(client.FailLocal))...)
	return o
}

func requestTo(domain string, pairs ...string) client.Request {
	r := client.Request{Domain: domain}
	for pair := range slices.Chunk(pairs, 2) {
		r.Attributes = append(r.Attributes, client.Attr(pair[0], pair[1]))
	}
	return r
}

// checkOften sends a request n times, and returns how many passed and the last verdict.
func checkOften(t *testing.T, c *client.Client, n int, r client.Request) (passed int, last client.Verdict) {
	t.Helper()
	for range n {
		var err error
		if last, err = c.Check(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		if last.Allowed {
			passed++
		}
	}
	return passed, last
}

func login(who string) client.Request {
	return requestTo("site", "client", who, "method", "POST", "path", "/login")
}

// meet has a client serve one request that no policy matches, and leaves it the time to fetch its rules.
func meet(t *testing.T, c *client.Client, domain string) {
	t.Helper()
	checkOften(t, c, 1, requestTo(domain, "path", "/"))
	time.Sleep(100 * time.Millisecond)
}

func captureLog(t *testing.T) *bytes.Buffer {
	lines, before := new(bytes.Buffer), log.Writer()
	log.SetOutput(lines) // the default of slog writes there
	t.Cleanup(func() { log.SetOutput(before) })
	return lines
}

func TestRulesHoldInAnOutageAndAfterARestart(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		pattern := filepath.Join(t.TempDir(), "new", "{domain}.json")
		o := startBehindCable(t, 1, sitePolicies, client.WithRulesFile(pattern))
		meet(t, o.local, "site")
		o.cut(true)
		restarted := connect(t, o.addr, client.WithNoAnswer(client.FailLocal), client.WithRulesFile(pattern))
		for _, c := range []*client.Client{o.local, restarted} {
			if passed, v := checkOften(t, c, 6, login("ann")); passed != 2 || v.Response == nil || v.Response.Status != 403 || v.RetryAfter < time.Minute {
				t.Errorf("%d logins passed, and the last got %+v; want 2, and the policy's response for an hour", passed, v)
			}
			if passed, v := checkOften(t, c, 12, requestTo("site", "client", "bob", "path", "/api")); passed != 10 || v.RetryAfter > 5*time.Second {
				t.Errorf("%d requests of an unknown caller passed, retry after %v; want 10, and seconds", passed, v.RetryAfter)
			}
			named := requestTo("site", "client", "eve", "client.tier", "free", "path", "/api")
			if passed, v := checkOften(t, c, 12, named); passed != 3 || v.RetryAfter > 5*time.Second { // a record may raise it
				t.Errorf("%d requests of a caller that names its tier passed, retry after %v; want 3, and seconds", passed, v.RetryAfter)
			}
		}
	})
}

func TestAnIdleClientLearnsOfAChange(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		o := startBehindCable(t, 1, sitePolicies)
		meet(t, o.local, "site")
		if passed, _ := checkOften(t, o.local, 1, login("ann")); passed != 1 {
			t.Fatal("the first login was denied")
		}
		o.cluster.Apply(o.node, strings.Replace(sitePolicies, "limits: [{rate: 2/h}]", `limits: [{name: new, rate: 4/s}, {name: "1", rate: 2/h}]`, 1)+
			"  - {name: upload, match: {path: /upload}, key: [client], limits: [{rate: 1/h}]}\n")
		time.Sleep(11 * time.Second)
		o.cut(true)
		if passed, _ := checkOften(t, o.local, 3, requestTo("site", "client", "ann", "path", "/upload")); passed != 1 {
			t.Errorf("%d requests passed the new policy, want 1", passed)
		}
		if passed, _ := checkOften(t, o.local, 3, login("ann")); passed != 1 {
			t.Errorf("%d further logins passed, want 1: the count follows the name of its limit", passed)
		}
	})
}

func TestAnEditOfALimitReachesKeysWithACount(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		o, r := startBehindCable(t, 1, sitePolicies), requestTo("site", "client", "ann", "path", "/api")
		meet(t, o.local, "site")
		checkOften(t, o.local, 4, r)
		o.cluster.Apply(o.node, strings.Replace(sitePolicies, "3/month", "8/month", 1))
		time.Sleep(11 * time.Second)
		o.cut(true)
		if passed, v := checkOften(t, o.local, 9, r); passed != 5 || v.RetryAfter < time.Hour {
			t.Errorf("%d passed, retry after %v; want the 5 that the edit has added, and the end of the month", passed, v.RetryAfter)
		}
	})
}

func TestRequestsOfAnAllowListShareNoReportWithOthers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		o := startBehindCable(t, 1, "domain: outage\npolicies: [{name: p, key: [client], meter: true, limits: [{rate: 1000/month}]}]\n")
		meet(t, o.local, "outage")
		o.putList(t, "office", `{"attribute": "client_ip", "action": "allow", "entries": [{"value": "192.0.2.0/24"}]}`)
		time.Sleep(11 * time.Second)
		o.cut(true)
		checkOften(t, o.local, 2, requestTo("outage", "client", "acme", "client_ip", "192.0.2.1"))
		checkOften(t, o.local, 20, requestTo("outage", "client", "acme", "client_ip", "203.0.113.9"))
		o.cut(false)
		poll.Eventually(t, "the late reports", func() error { return client.Recovered(o.local) })
		o.awaitLedger(t, "acme", 20)
	})
}

func TestAFileOfRules(t *testing.T) {
	const rules = `{"domain": "site", "tag": 1, "later": true,
		"policies": [{"name": "p", "key": ["client"], "limits": [{"name": "1", "algorithm": "sliding_window", "limit": 4, "window": 60}]}]}`
	for name, c := range map[string]struct {
		text           string
		passed, logged int
	}{
		"as an editor saves it": {"\ufeff" + strings.ReplaceAll(rules, "\n", "\r\n"), 4, 0},
		"cut off":               {rules[:60], 6, 1},
		"policies":              {sitePolicies, 6, 1},
		"other JSON":            {"{}", 6, 1},
		"another domain":        {strings.Replace(rules, "site", "shop", 1), 6, 1},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			lines, path := captureLog(t), filepath.Join(t.TempDir(), "rules.json")
			if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
			o := startBehindCable(t, 1, sitePolicies, client.WithRulesFile(path))
			o.cut(true)
			passed, _ := checkOften(t, o.local, 6, login("ann"))
			ignored, unlimited := strings.Count(lines.String(), "file of rules is ignored"), strings.Count(lines.String(), "ERROR weir: requests pass")
			if passed != c.passed || ignored != c.logged || unlimited != c.logged {
				t.Errorf("%d passed, want %d, and %d lines of each kind in:\n%s", passed, c.passed, c.logged, lines)
			}
			o.cut(false)
			poll.Eventually(t, "the node's rules", func() error { return o.local.LoadRules(t.Context(), "site") })
			o.cut(true)
			if passed, _ := checkOften(t, o.local, 6, login("bob")); passed != 2 {
				t.Errorf("%d passed by the node's rules, want 2", passed)
			}
			if saved := string(must(os.ReadFile(path))); (saved == c.text) != (c.logged > 0) { // only rules of the domain are replaced
				t.Errorf("the file has %s", saved)
			}
		})
	}
}

func TestAKeyThatWasNeverAcceptedIsAMistake(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		captureLog(t)
		g := startGuarded(t, listenLocally())
		for key, want := range map[string][]int{"wrong": {500, 500}, "foreign": {500, 500}, "good": {404, 404}} {
			g.good.Store("good")
			handler := client.Middleware(connect(t, g.addr, client.WithKey(key)), client.HTTPRequest("site"), client.MiddlewareOptions{})
			for _, status := range want {
				w := httptest.NewRecorder()
				handler(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
				if w.Code != status {
					t.Errorf("key %s: got %d, want %d", key, w.Code, status)
				}
				g.good.Store("rotated") // a key that is revoked later is like an outage
			}
		}
	})
}

const billedPolicies = `domain: outage
policies:
  - {name: visitors, match: {path: /**}, key: [client_ip], limits: [{rate: 100000/5s}]}
  - {name: account, group: bill, key: [client], meter: true, limits: [{rate: 100000000/month}]}
  - {name: health, group: bill, priority: 1, match: {path: /health}, key: [], limits: unlimited}
`

// padded adds attributes of 32 KB that no policy reads, so that a thousand reports fill the backlog.
func padded(r client.Request) client.Request {
	for i := range 16 {
		r.Attributes = append(r.Attributes, client.Attr(fmt.Sprint("pad", i), strings.Repeat("x", 2000)))
	}
	return r
}

func TestTheBacklogGrowsWithKeys(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		captureLog(t)
		o := startBehindCable(t, 1, billedPolicies)
		meet(t, o.local, "outage")
		o.cut(true)
		send := func(requests int) {
			for i := range requests {
				address := fmt.Sprintf("10.0.%d.%d", i/256, i%256)
				checkOften(t, o.local, 1, padded(requestTo("outage", "client", "acme", "client_ip", address, "path", "/bucket/"+strconv.Itoa(i))))
				checkOften(t, o.local, 1, requestTo("outage", "client", "acme", "client_ip", address, "path", "/health"))
			}
		}
		send(10)
		for i := range 1200 {
			checkOften(t, o.local, 1, padded(requestTo("outage", "client_ip", fmt.Sprintf("10.1.%d.%d", i/256, i%256), "path", "/")))
		}
		send(2500)
		time.Sleep(7 * time.Second)
		if reports := client.Backlog(o.local); reports > 1000 {
			t.Errorf("%d reports wait, although their limit has forgotten most of them", reports)
		}
		o.cut(false)
		poll.Eventually(t, "the late reports", func() error { return client.Recovered(o.local) })
		o.awaitLedger(t, "acme", 2510)
		if marks := o.marksOf(t, "outage"); marks[""]+marks["degraded"] != 1 { // the check that met the cut may have counted
			t.Errorf("the rows have the marks %v, want one that is not lost", marks)
		}
	})
}

// marksOf counts the rows of a domain by the causes of their losses.
func (o *outage) marksOf(t *testing.T, domain string) map[string]int {
	t.Helper()
	page := must(weirv1.NewWatchClient(o.node.Conn).GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: domain}))
	marks := map[string]int{}
	for _, row := range page.GetRows() {
		text := row.GetMark()
		for _, loss := range row.GetLosses() {
			text += " " + loss.GetCause()
		}
		marks[text]++
	}
	return marks
}

func TestDroppedMeteredRequestsMarkTheirRows(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		captureLog(t)
		const policies = "domain: %s\npolicies: [{name: p, key: [client], meter: true, limits: [{rate: 1000/month}]}]\n"
		o := startBehindCable(t, 3, fmt.Sprintf(policies, "outage"))
		o.cluster.Apply(o.node, fmt.Sprintf(policies, "other"))
		for i := range 20 {
			checkOften(t, o.local, 1, requestTo("outage", "client", strconv.Itoa(i)))
			checkOften(t, o.local, 1, requestTo("other", "client", strconv.Itoa(i)))
		}
		time.Sleep(time.Second)
		o.cut(true)
		restore := client.FillBacklog(o.local)
		checkOften(t, o.local, 1, requestTo("outage", "client", "7"))
		restore()
		time.Sleep(2 * time.Second)
		o.cut(false)
		poll.Eventually(t, "the marks", poll.True(func() bool { return o.marksOf(t, "outage")["lost client"] == 20 }))
		if marks := o.marksOf(t, "other"); marks[""] != 20 {
			t.Errorf("the rows of another domain have the marks %v", marks)
		}
	})
}

// drawPolicies returns a document of which a client can evaluate every condition.
func drawPolicies(random *rand.Rand, domain string) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	text := "domain: " + domain + "\ntemplates: {path: ['/a/{id}', '/b/{id}/**']}\npolicies:\n"
	for i := range 2 + random.IntN(7) {
		fields := []string{
			fmt.Sprintf("name: p%d, group: %s", i, pick("g", "g", "h", "i")), pick("", "", fmt.Sprint("priority: ", i)),
			pick("", "", "", "", "mode: shadow", "mode: off", "schedule: {from: 2200-01-01}", "schedule: {until: 2200-01-01}"),
		}
		match := []string{pick("", "", "client: ann", "client: [bob, 'c*']", "client.tier: pro", "client.tier: '*'", "domain: "+domain)}
		if routes := pick("", "", "['GET /a/*']", "['POST /a/1', '/b/**']", "['/a/**', 'PUT /b/2/x']", "['/b/{id}/x']"); routes != "" {
			fields = append(fields, "routes: "+routes)
		} else {
			match = append(match, pick("", "path: /a/**", "path: [/a/1, '/b/*/x']"), pick("", "", "method: POST", "host: example.com"))
		}
		if conditions := strings.Join(slices.DeleteFunc(match, func(s string) bool { return s == "" }), ", "); conditions != "" {
			fields = append(fields, "match: {"+conditions+"}")
		}
		limit := func(name string) string {
			return fmt.Sprintf("{name: %s, algorithm: %s, rate: %d/%s%s}", name, pick("token_bucket", "sliding_window", "sliding_log"),
				2+random.IntN(9), map[string]string{"x": "h", "y": "2h"}[name], pick("", "", ", cost: 2", ", cost: {attribute: size}"))
		}
		key := pick("[]", "[client]", "[{client: lower}]", "[client, method]", "[{client_ip: ipv4/24}]", "[client_ip]", "[client, {path: template}]")
		fields = append(fields, pick("key: [], limits: unlimited", "key: "+key+", limits: ["+limit("x")+"]", "key: "+key+", limits: ["+limit("x")+"]",
			"key: "+key+", limits: ["+limit("x")+", "+limit("y")+"]"))
		text += "  - {" + strings.Join(slices.DeleteFunc(fields, func(s string) bool { return s == "" }), ", ") + "}\n"
	}
	return text
}

func drawRequest(random *rand.Rand, domain string) client.Request {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	return requestTo(domain, "client", pick("", "ann", "Ann", "bob", "cat"), "client.tier", pick("free", "pro"),
		"method", pick("GET", "HEAD", "POST", "PUT"), "path", pick("", "/", "/a", "/a/1", "/a/2", "/a/1/x", "/b/1/x", "/b/2/x", "/b/2"),
		"host", pick("example.com", "Example.COM", "other"), "client_ip", pick("", "192.0.2.1", "192.0.2.2", "2001:db8::1", "2001:db8::2"),
		"size", pick("", "1", "2"))
}

// outcome returns what a caller sees of a verdict, apart from times.
func outcome(v client.Verdict) string {
	var limits []string
	for _, s := range append(v.Others, v.LimitStatus) {
		if s.Policy != "" && !s.Shadow {
			limits = append(limits, fmt.Sprintf("%s/%s of %d", s.Policy, s.LimitName, s.Limit))
			if v.Allowed {
				limits[len(limits)-1] += fmt.Sprint(" leaves ", s.Remaining)
			}
		}
	}
	slices.Sort(limits)
	return fmt.Sprint(v.Reason, limits)
}

// A client that has only the rules gives the verdicts of a node that gets the same requests.
func TestRulesDecideAsANodeDoes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		captureLog(t)
		o, random := startBehindCable(t, 1, sitePolicies), rand.New(rand.NewPCG(1, 2))
		documents := map[string]string{}
		for len(documents) < 40 {
			domain := fmt.Sprint("d", len(documents))
			text := drawPolicies(random, domain)
			docs, err := document.LoadChange([]document.Source{{Name: domain, Text: []byte(text)}})
			if err == nil {
				_, _, err = policy.CompileChange(docs)
			}
			if err != nil { // such as a tie
				continue
			}
			documents[domain] = text
			o.cluster.Apply(o.node, text)
			if err := o.local.LoadRules(t.Context(), domain); err != nil {
				t.Fatal(err)
			}
		}
		o.cut(true)
		reasons := map[client.Reason]int{}
		for i := range len(documents) {
			domain := fmt.Sprint("d", i)
			for range 50 {
				r := drawRequest(random, domain)
				want, got := must(o.admin.Check(t.Context(), r)), must(o.local.Check(t.Context(), r))
				if reasons[want.Reason]++; !got.Local || outcome(got) != outcome(want) {
					rules := must(weirv1.NewLimiterClient(o.node.Conn).GetRules(t.Context(), &weirv1.GetRulesRequest{Domain: domain}))
					t.Fatalf("%v:\n got %s\nwant %s\n%s\n%s", r.Attributes, outcome(got), outcome(want), documents[domain], must(json.Marshal(rules)))
				}
			}
		}
		if min(reasons[client.OK], reasons[client.Limited], reasons[client.Exempt], reasons[client.NoPolicy]) < 50 {
			t.Errorf("the requests have the reasons %v, want each often", reasons)
		}
	})
}
