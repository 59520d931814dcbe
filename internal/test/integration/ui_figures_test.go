package integration

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/dashboard"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const figuresShop = `domain: shop
policies:
  - {name: calls, key: [client], meter: true, limits: [{name: calls, algorithm: fixed_window, rate: 40/month}]}
  - {name: address, group: other, match: {method: POST}, key: [client_ip], limits: [{rate: 5/h}]}
`

// everyPage returns addresses of all pages and exports of the dashboard, about the client ann of figuresShop.
func everyPage() (paths []string) {
	names := strings.NewReplacer("GET ", "", "{$}", "", "{domain}", "shop", "{policy}", "calls", "{id}", "none")
	for _, pattern := range slices.Sorted(maps.Keys(dashboard.CallsByPattern())) {
		if strings.HasPrefix(pattern, "GET ") {
			paths = append(paths, names.Replace(pattern)+"?domain=shop&policy=calls&key.client=ann&value=ann")
		}
	}
	for _, by := range []string{"client", "domain", "policy", "hour"} {
		paths = append(paths, "/ui/usage?by="+by, "/ui/usage.csv?by="+by)
	}
	return append(paths, "/ui/policies/shop/calls?rate=5/m")
}

var (
	htmlTags    = regexp.MustCompile(`<[^>]*>`)
	pageNotices = regexp.MustCompile(`(?s)<div id="live-notices".*?</div>`)
)

// textOf returns the words of a page.
func textOf(page string) string {
	return strings.Join(strings.Fields(html.UnescapeString(htmlTags.ReplaceAllString(page, " "))), " ")
}

// figuresOf returns which of some numbers a page or an export shows, and what it says that it lacks.
func (s keysSite) figuresOf(path string, numbers ...int) (shown []int, lacks string) {
	answer := s.open(path, nil, "text/html")
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		s.Fatal(err)
	}
	words := strings.Fields(strings.ReplaceAll(textOf(string(body)), ",", " "))
	shown = slices.DeleteFunc(numbers, func(n int) bool { return !slices.Contains(words, strconv.Itoa(n)) })
	return shown, textOf(pageNotices.FindString(string(body))) + answer.Header.Get("Content-Disposition")
}

// The pages with counts are those that show the number of checks or of denials before the fault.
func TestEveryCountIsRightOrNamesItsGap(t *testing.T) {
	const checks, denials = 217, 177
	for name, fault := range map[string]struct {
		diskless bool
		happen   func(*testing.T, *nodetest.Cluster, *nodetest.Node)
		// usage is what the exact counts of usage say afterwards.
		usage string
	}{
		"restart":                {false, restartInOrder, "These counts are exact"},
		"crash":                  {false, crashAndRestart, "n3 has crashed"},
		"restart without a disk": {true, restartInOrder, "complete only since"},
		"lost statistics": {false, func(t *testing.T, c *nodetest.Cluster, n *nodetest.Node) {
			c.Leave(n)
			if err := os.RemoveAll(n.Config.DataDir); err != nil {
				t.Fatal(err)
			}
			c.Restart(n)
		}, "n3 has left the cluster or lost its data"},
		"drain": {false, drainAndStop, "n3 has left the cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				nodes, changes := 3, []func(*node.Config){}
				if fault.diskless {
					nodes, changes = 1, append(changes, makeStateless)
				}
				c := nodetest.Start(t, nodes, changes...)
				c.Apply(c.Nodes[0], strings.Replace(figuresShop, "meter: true, ", "", 1))
				time.Sleep(5 * time.Second)
				r := rand.New(rand.NewPCG(1, 2))
				for range checks {
					keysSite{t, c.Nodes[r.IntN(nodes)]}.check("client=ann")
				}
				s, shown, lacked := keysSite{t, c.Nodes[0]}, map[string][]int{}, map[string]string{}
				for _, path := range everyPage() {
					if figures, lacks := s.figuresOf(path, checks, denials); len(figures) > 0 {
						shown[path], lacked[path] = figures, lacks
					}
				}
				if len(shown) < 15 {
					t.Errorf("only these pages show counts: %v", shown)
				}
				fault.happen(t, c, c.Nodes[nodes-1])
				s.node = c.Running()[0]
				for path, want := range shown {
					got, lacks := s.figuresOf(path, checks, denials)
					if !slices.Equal(got, want) && (lacks == "" || lacks == lacked[path]) {
						t.Errorf("%s shows %v of %v, and says only %q", path, got, want, lacks)
					}
				}
				page := s.page("/ui/usage?by=domain", nil, http.StatusOK, fault.usage)
				if strings.Contains(page, "are exact") != (name == "restart") {
					t.Errorf("usage says: %s", textOf(page))
				}
			})
		})
	}
}

func restartInOrder(_ *testing.T, c *nodetest.Cluster, n *nodetest.Node) {
	c.Leave(n)
	c.Restart(n)
}

// crashAndRestart undoes what a node within the test's process still saves of its statistics when it is killed.
func crashAndRestart(t *testing.T, c *nodetest.Cluster, n *nodetest.Node) {
	gaps := filepath.Join(n.Config.DataDir, "state", "stats-gaps")
	running, err := os.ReadFile(gaps)
	c.Kill(n)
	if err := errors.Join(err, os.WriteFile(gaps, running, 0o600), os.Remove(filepath.Join(n.Config.DataDir, seal.Stats))); err != nil {
		t.Fatal(err)
	}
	c.Restart(n)
}

// drainAndStop stops a node once the cluster's page allows that, and looks at what the pages say then.
func drainAndStop(t *testing.T, c *nodetest.Cluster, n *nodetest.Node) {
	s, done := keysSite{t, c.Nodes[0]}, "/ui/cluster?changed="+n.ID()
	says := func(text string) {
		nodetest.Eventually(t, text, func() error {
			if page := s.page(done, nil, http.StatusOK); !strings.Contains(page, text) {
				return fmt.Errorf("the page says: %s", textOf(page))
			}
			return nil
		})
	}
	s.page("/ui/cluster/drain", url.Values{"node": {n.ID()}}, http.StatusOK)
	says("is drained, and can be stopped")
	c.Leave(n)
	says("is drained and stopped")
	const members = `(<b>\d+</b> of \d+ up)`
	overview, cluster := s.find(s.page("/ui/", nil, http.StatusOK), members), s.find(s.page(done, nil, http.StatusOK), members)
	if overview != cluster {
		t.Errorf("the overview says %q, and the cluster's page %q", overview, cluster)
	}
}

// countersOfChecks returns the metrics of all nodes about checks, and the cluster's statistics.
func countersOfChecks(s keysSite, c *nodetest.Cluster) map[string]string {
	ofChecks := regexp.MustCompile(`^weir_(check|near_limit|shadow|degraded|when_|key_attribute|unavailable|violation|decision|accuracy)`)
	all := map[string]string{}
	for _, n := range c.Nodes {
		families, _ := n.Config.Registry.Gather()
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if sum := m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount()); sum > 0 && ofChecks.MatchString(f.GetName()) {
					all[fmt.Sprint(n.ID(), " ", f.GetName(), m.GetLabel())] = fmt.Sprint(sum)
				}
			}
		}
	}
	counts := regexp.MustCompile(`"(checks|denied|errors|evaluations)": ?[1-9]\d*`)
	for _, path := range []string{"stats?window=24h", "keys/top", "usage?by=client", "violations", "cost"} {
		all[path] = fmt.Sprint(counts.FindAllString(s.page("/v1/"+path, nil, http.StatusOK), -1))
	}
	return all
}

func TestOpenPagesMoveNoCounter(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], figuresShop)
		s := keysSite{t, c.Nodes[0]}
		s.changeClient(`"id":"bob","access":"block"`)
		c.Agree(time.Minute)
		s.next(keysOK, "client=ann")
		s.next(keysBlocked, "client=bob")
		before := countersOfChecks(s, c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var tabs sync.WaitGroup
		for _, path := range append(everyPage(),
			"/ui/keys/one?domain=shop&policy=calls&key.client=bob",
			"/ui/keys/one?domain=shop&policy=address&key.client_ip=203.0.113.9:443",
			"/ui/keys/one?domain=shop&policy=address&key.client_ip=203.0.113.9",
		) {
			_, _ = s.figuresOf(path)
			tabs.Go(func() {
				r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.node.Addresses().HTTP+path, nil)
				r.Header.Set("Accept", "text/event-stream")
				answer, err := http.DefaultClient.Do(r)
				if err != nil {
					t.Error(err)
					return
				}
				defer func() { _ = answer.Body.Close() }()
				events, _ := io.ReadAll(answer.Body) // it ends with ctx
				if beats := strings.Count(string(events), "event: beat"); strings.HasPrefix(path, "/ui/keys/one?") && beats < 50 {
					t.Errorf("%s was loaded %d times in a minute", path, beats)
				}
			})
		}
		tabs.Wait()
		for name, got := range countersOfChecks(s, c) {
			if got != before[name] {
				t.Errorf("%s went from %q to %q", name, before[name], got)
			}
		}
	})
}

// An editCase is an edit of one policy, and the traffic of its one key.
type editCase struct {
	old, edited string // limits
	mode        string // of the old policy
	perSecond   func(second int) int
	// want is the verdict of the plan, if only one is right.
	want string
}

func editCases(r *rand.Rand) (cases []editCase) {
	for _, algorithm := range []string{"token_bucket", "leaky_bucket", "fixed_window", "sliding_window", "sliding_log"} {
		limit := func(count int, period string) string {
			if strings.HasSuffix(algorithm, "_bucket") {
				period += fmt.Sprint(", burst: ", count)
			}
			return fmt.Sprintf("{name: l, algorithm: %s, rate: %d/%s}", algorithm, count, period)
		}
		pace, moment := 1+r.IntN(2), r.IntN(100)
		steady := func(int) int { return pace }
		burst := func(second int) int { return map[int]int{moment: 25}[second] }
		cases = append(cases,
			editCase{limit(1000, "h"), limit(30+r.IntN(40), "h"), "enforce", steady, "denies more"},
			editCase{limit(200, "m"), limit(10+r.IntN(20), "m"), "enforce", steady, "denies more"},
			editCase{limit(5, "10s"), limit(5, "10s"), "shadow", burst, "denies more"},
			editCase{limit(100, "10s"), limit(10+r.IntN(10), "10s"), "enforce", burst, ""},
			editCase{limit(100, "m"), limit(30, "m"), "enforce", burst, "none"},
			editCase{limit(10, "m"), limit(20, "m"), "enforce", steady, "none"},
		)
	}
	return cases
}

// A second domain has the edited limits, and gets the same checks. So it is the replay.
func TestThePlanAgreesWithAReplay(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cases := editCases(rand.New(rand.NewPCG(3, 4)))
		document := func(domain string, isEdited func(int) bool) string {
			text := "domain: " + domain + "\npolicies:\n"
			for i, c := range cases {
				if isEdited(i) {
					c.old, c.mode = c.edited, "enforce"
				}
				text += fmt.Sprintf("  - {name: p%d, mode: %s, match: {case: c%[1]d}, key: [user], limits: [%[3]s]}\n", i, c.mode, c.old)
			}
			return text
		}
		s := startPolicySite(t, document("shop", func(int) bool { return false }), document("replay", func(int) bool { return true }))
		denied := map[string][]int{"shop": make([]int, len(cases)), "replay": make([]int, len(cases))}
		for second := range 150 {
			in, of := &weirv1.CheckBatchRequest{}, []*int{}
			for i, c := range cases {
				attributes := []*weirv1.Attribute{{Key: "case", Value: fmt.Sprint("c", i)}, {Key: "user", Value: "ann"}}
				for domain := range denied {
					for range c.perSecond(second) {
						in.Requests, of = append(in.Requests, &weirv1.CheckRequest{Domain: domain, Attributes: attributes}), append(of, &denied[domain][i])
					}
				}
			}
			out, err := s.cluster.Nodes[0].Limiter.CheckBatch(t.Context(), in)
			if err != nil {
				t.Fatal(err)
			}
			for i, verdict := range out.GetResponses() {
				if !verdict.GetAllowed() {
					*of[i]++
				}
			}
			time.Sleep(time.Second)
		}
		const edit = "/ui/policies/shop/~edit"
		opened, site := s.visit(edit, "", http.StatusOK), keysSite{t, s.cluster.Nodes[0]}
		for i, c := range cases {
			text := document("shop", func(j int) bool { return j == i })
			says := textOf(site.find(s.visit(edit, policyForm(opened, url.Values{"text": {text}}), http.StatusOK), `(?s)data-test="impact">(.*?)</li>`))
			was, replayed := denied["shop"][i], denied["replay"][i]
			right := strings.Contains(says, " "+c.want) && (replayed <= was || !strings.Contains(says, " none "))
			if c.want == "denies more" && right {
				about := site.find(says, `about (\d+) of`)
				estimate, _ := strconv.Atoi(about)
				right = estimate <= 2*replayed && replayed <= 2*estimate
				if c.mode == "enforce" {
					own := fmt.Sprintf("/ui/policies/shop/p%d?rate=%s", i, site.find(c.edited, `rate: (\w+/\w+)`))
					s.visit(own, "", http.StatusOK, ">about "+about+"<")
				}
			}
			if !right {
				t.Errorf("%s %s to %s: a replay denies %d checks instead of %d, and the plan says: %s", c.mode, c.old, c.edited, replayed, was, says)
			}
		}
	})
}

func TestThePlanKnowsThatARestartForgetsKeys(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const document = "{domain: shop, policies: [{name: p, key: [client], limits: [{rate: 100/h}]}]}"
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], document)
		s := keysSite{t, c.Nodes[0]}
		plan := func(want string) {
			const edit = "/ui/policies/shop/~edit"
			text := url.Values{"text": {strings.Replace(document, "100/h", "50/h", 1)}}
			form, _ := url.ParseQuery(policyForm(s.page(edit, nil, http.StatusOK), text))
			s.page(edit, form, http.StatusOK, want)
		}
		for range 90 {
			s.next(keysOK, "client=ann")
		}
		plan("about 40 of its 90 checks")
		restartInOrder(t, c, s.node)
		s.node = c.Running()[0]
		s.next(keysOK, "client=ann")
		plan("may be incomplete")
	})
}

// changeClient changes some fields of a record in the domain shop.
func (s keysSite) changeClient(fields string) {
	s.Helper()
	change := &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(`{"domain":"shop",` + fields + `}`)}}
	if _, err := s.node.Admin.ChangeRecords(s.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{change}}); err != nil {
		s.Fatal(err)
	}
}

// wantCells wants a column of a page's tables to have these cells.
func (s keysSite) wantCells(path, label string, want ...string) {
	s.Helper()
	if got := cellsOf(s.page(path, nil, http.StatusOK), label); !slices.Equal(got, want) {
		s.Errorf("%s: the column %s has %q, want %q", path, label, got, want)
	}
}

// Both nodes are asked, so one of them is not the key's owner.
func TestACustomersPagesShowHerDebt(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 2)
		c.Apply(c.Nodes[0], `{domain: shop, policies: [{name: wallet, key: [client], meter: true,
  limits: [{name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: usd_cents}}]}]}`)
		s, grants := keysSite{t, c.Nodes[0]}, 0
		const own, list = "/ui/customers?domain=shop&value=ann", "/ui/customers/list?domain=shop"
		grant := func(cents int) {
			grants++
			s.changeClient(fmt.Sprintf(`"id":"ann","grants":{"g%d":{"limit":"wallet/credit","amount":%d}}`, grants, cents))
		}
		want := func(used, remaining, balance string, debt uint64) {
			t.Helper()
			c.Agree(time.Minute)
			for _, n := range c.Nodes {
				s := keysSite{t, n}
				s.wantCells(list, "Balance", balance)
				for _, path := range []string{own, "/ui/keys/one?domain=shop&policy=wallet&key.client=ann"} {
					s.page(path, nil, http.StatusOK, used)
					s.wantCells(path, "Remaining", remaining)
				}
				found, err := n.Admin.InspectKey(t.Context(), &weirv1.InspectKeyRequest{Domain: "shop", Customer: "ann"})
				if err != nil || found.GetBuckets()[0].GetDebt() != debt {
					t.Errorf("InspectKey = %v, %v; want a debt of %d", found, err, debt)
				}
			}
		}
		s.changeClient(`"id":"ann"`)
		want("$0.00 of $0.00", "$0.00", "$0.00", 0)
		grant(1000)
		c.Agree(time.Minute)
		s.next(keysOK, "client=ann", "usd_cents=800")
		want("$8.00 of $10.00", "$2.00", "$2.00", 0)
		for amount, question := range map[string]string{"2": "from ann?</b>", "5": "has used $8.00, and would be $3.00 in debt"} {
			form := url.Values{"what": {"withdraw"}, "limit": {"wallet/credit"}, "amount": {amount}, "id": {"w"}, "why": {"refund"}, "ask": {"yes"}}
			s.page("/ui/customers/change?domain=shop&value=ann", form, http.StatusOK, question)
		}
		grant(-500)
		want("$8.00 of $5.00", "$0.00 owes $3.00", "owes $3.00", 300)
		grant(-500)
		want("$8.00 of $0.00", "$0.00 owes $8.00", "owes $8.00", 800)
		grant(900)
		want("$8.00 of $9.00", "$1.00", "$1.00", 0)
	})
}

func TestPagesShowWhatTheRecordsSay(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		s := keysSite{t, c.Nodes[0]}
		c.Apply(s.node, `{domain: shop, clients: {attribute: api_key}, policies: [{name: plan, key: [api_key], meter: true,
  limits: [{name: calls, algorithm: fixed_window, rate: 20/month}]}]}`)
		for range 15 {
			s.next(keysOK, "api_key=sk-ann")
		}
		hashed := s.find(s.page("/v1/keys/top", nil, http.StatusOK), `"(#[^"]+)"`)
		own := "/ui/customers?domain=shop&value=" + url.QueryEscape(hashed)
		s.changeClient(`"id":"` + hashed + `","labels":{"tier":"gold"},"limits":{"plan":{"calls":{"rate":"10/month"}}}`)
		s.wantCells(own, "Used", "150% 15 of 10")
		s.wantCells(own, "Remaining", "0 5 over")
		s.page(own, nil, http.StatusOK, `data-test="tier">none<`, `name="tier" value=""`, "gold")
		s.changeClient(`"id":"` + hashed + `","tier":"free"`)
		s.page(own, nil, http.StatusOK, `data-test="tier">free<`, `name="tier" value="free"`, "gold")

		s.changeClient(`"id":"sk-bob","access":"block","labels":{"name":"Bob"}`)
		s.next(keysLimited, "api_key=sk-ann")
		for range 90 {
			s.next(keysBlocked, "api_key=sk-bob")
		}
		page := s.page("/ui/keys?by=denied", nil, http.StatusOK)
		if first := textOf(s.find(page, `(?s)data-test="top-key">(.*?)</tr>`)); !strings.Contains(first, "Bob") || !strings.Contains(first, " 90 ") {
			t.Errorf("the most denied key is %q, want Bob with 90 denials", first)
		}
		if strings.Contains(page, "sk-bob") {
			t.Error("the ranking shows a secret")
		}
		s.page(s.find(page, `class="key" href="([^"]*)"`), nil, http.StatusOK, `data-test="violation"`)
	})
}
