package integration

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const plans = `domain: api
clients: {attribute: api_key}
policies:
  - {name: free, id: plan, group: plan, key: [api_key], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 100/month}]}
  - name: pro
    id: plan
    group: plan
    match: {client.tier: pro}
    key: [api_key]
    meter: true
    limits: [{name: budget, algorithm: fixed_window, rate: %d/month}]
  - name: wallet
    group: plan
    match: {client.tier: prepaid}
    key: [api_key]
    meter: true
    limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]
`

// A seller is a cluster of two nodes with the plans, whose clock the test sets.
type seller struct {
	policySite
	ahead atomic.Int64
}

func (s *seller) Now() int64 { return time.Now().UnixNano() + s.ahead.Load() }

func newSeller(t *testing.T, date string) *seller {
	s := &seller{policySite: policySite{T: t}}
	s.skipTo(date)
	s.cluster = nodetest.Start(t, 2, func(c *node.Config) { c.Clock = s })
	s.cluster.Apply(s.cluster.Nodes[0], fmt.Sprintf(plans, 1000))
	return s
}

// skipTo sets the clock to a date's noon, or to a time, in UTC.
func (s *seller) skipTo(date string) {
	at, err := time.Parse(time.DateTime, (date + " 12:00:00")[:len(time.DateTime)])
	if err != nil {
		s.Fatal(err)
	}
	s.ahead.Store(int64(time.Until(at)))
}

// send makes a request for a record, and returns the answer once both nodes have the change.
func (s *seller) send(method, id, body string, status int, want ...string) string {
	s.Helper()
	address := "http://" + s.cluster.Nodes[1].Addresses().HTTP + "/v1/clients/api/" + strings.ReplaceAll(id, "#", "%23")
	request, _ := http.NewRequestWithContext(s.Context(), method, address, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/merge-patch+json")
	r, err := http.DefaultClient.Do(request)
	if err != nil {
		s.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	text, _ := io.ReadAll(r.Body)
	for _, part := range append(want, "") {
		if absent, not := strings.CutPrefix(part, "!"); r.StatusCode != status || strings.Contains(string(text), absent) == not {
			s.Fatalf("%s %s: got %d %s, want %d and %s", method, body, r.StatusCode, text, status, part)
		}
	}
	s.agree()
	return string(text)
}

func (s *seller) agree() {
	poll.Eventually(s.T, "one policy version", poll.True(func() bool {
		return s.ask(0, "nobody", 0).GetPolicyVersion() == s.ask(1, "nobody", 0).GetPolicyVersion()
	}))
}

func (s *seller) set(id, fields string, want ...string) {
	s.Helper()
	s.send(http.MethodPatch, id, fields, http.StatusOK, want...)
}

// ask takes hits, or peeks if they are 0.
func (s *seller) ask(place int, id string, hits uint32) *weirv1.CheckResponse {
	s.Helper()
	in := apitest.Request("api", "api_key", id)
	in.Hits, in.Peek = hits, hits == 0
	v, err := s.cluster.Nodes[place].Limiter.Check(s.Context(), in)
	if err != nil {
		s.Fatal(err)
	}
	return v
}

// has takes hits, and then expects at both nodes what is left of which limit, and when that is reset if ends is not empty.
func (s *seller) has(id string, hits uint32, left, limit uint64, ends string) {
	s.Helper()
	if hits > 0 && !s.ask(0, id, hits).GetAllowed() {
		s.Fatalf("%d hits of %s are denied", hits, id)
	}
	for place := range 2 {
		v := s.ask(place, id, 0)
		reset := time.Unix(0, s.Now()).Add(time.Duration(v.GetReset_() * float64(time.Second))).Round(time.Minute).UTC().Format("01-02 15:04")
		if v.GetRemaining() != left || v.GetLimit() != limit || ends != "" && reset != ends {
			s.Fatalf("%s has %d of %d until %s, want %d of %d until %s", id, v.GetRemaining(), v.GetLimit(), reset, left, limit, ends)
		}
	}
}

// bills expects the rows of an export, without the hashes of their accounts.
func (s *seller) bills(query string, want ...string) {
	s.Helper()
	_, text, _ := strings.Cut(s.visit("/v1/billing?domain=api&format=csv&"+query, "", http.StatusOK), "\n")
	text = regexp.MustCompile(`(?m),(\w{24})?,([0-9TZ:-]{20})?,-?\d+,.*$`).ReplaceAllString(text, "") // the columns from row_id on
	if got := strings.Fields(regexp.MustCompile(`#\w{12}`).ReplaceAllString(text, "#")); strings.Join(got, " ") != strings.Join(want, " ") {
		s.Fatalf("%s: got %q, want %q", query, got, want)
	}
}

func TestFieldsOfARecord(t *testing.T) { bubble.Run(t, testFieldsOfARecord) }

func testFieldsOfARecord(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"Pro","labels":{"account":"acme"},"note":"n"}`, `"created":true`, `names the tier \"Pro\"`, "prepaid, pro")
	s.set("sk-1", `{"tier":"pro","limits":{"pro":{"budget":{"rate":"500/month"}}}}`, "!created", "!warnings", "~ tier: Pro")
	s.set("sk-1", `{"overrides":{"pro":{"budget":{"rate":"900/month","until":"2031-01-11T00:00:00Z"}}},"note":null}`, "- note: n")
	s.has("sk-1", 600, 300, 900, "")
	s.skipTo("2031-01-11")
	s.has("sk-1", 0, 0, 500, "")
	s.bills("period=current&account=account", "acme,plan,budget,2031-01-01,2031-01-31,600,hits,0,0,")

	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() { s.set("sk-1", fmt.Sprintf(`{"grants":{"pay-%d":{"limit":"pro/budget","amount":100}}}`, i/2)) })
	}
	wg.Wait()
	s.has("sk-1", 0, 400, 900, "") // the override has covered 100
	s.send(http.MethodPut, "sk-1", `{"tier":"pro"}`, http.StatusOK)
	s.has("sk-1", 0, 900, 1400, "")

	for fields, want := range map[string]string{
		`{"grants":{"pay-0":{"limit":"pro/budget","amount":7}}}`:                               "that id was used for 100",
		`{"grants":{"x":{"limit":"pro/none","amount":7}}}`:                                     "has no limit pro/none",
		`{"grants":{"x":{"limit":"pro/budget","amount":0}}}`:                                   "amount",
		`{"grants":{"x":{"limit":"pro/budget","amount":1,"until":"2031-01-01T00:00:00Z"}}}`:    "has passed",
		`{"grants":{"x":{"limit":"wallet/credit","amount":1,"until":"2032-01-01T00:00:00Z"}}}`: "does not expire",
		`{"overrides":{"pro":{"budget":{"rate":"1/month"}}}}`:                                  "until",
		`{"overrides":{"por":{"budget":{"rate":"1/month","until":"2032-01-01T00:00:00Z"}}}}`:   "no policy of that name",
		`{"limits":{"wallet":{"credit":{"rate":"1/month"}}}}`:                                  "only grants fill it",
		`{"grants":{"x":{"limit":"pro/budget","amount":1000000000000}}}`:                       "add up to more",
		`{"month":{"day":32}}`:        "month.day",
		`{"month":{"zone":"Berlin"}}`: "month.zone",
		`{"teir":"pro"}`:              "teir",
		`{"Tier":"free"}`:             "not a field",
		`{"teir":null}`:               "not a field",
	} {
		s.send(http.MethodPatch, "sk-1", fields, http.StatusBadRequest, want, "!sk-1")
	}
}

func TestTheHashNamesAClient(t *testing.T) { bubble.Run(t, testTheHashNamesAClient) }

func testTheHashNamesAClient(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	hashOf := func(id string) string {
		s.ask(0, id, 1)
		return regexp.MustCompile(`#\w{12}`).FindString(s.visit("/v1/ledger?domain=api&key="+id, "", http.StatusOK))
	}
	known, unknown := hashOf("sk-1"), hashOf("sk-2")
	s.set("sk-1", `{"note":"n"}`, `"created":true`)
	s.set(known, `{"tier":"pro"}`, "!created")
	s.set(unknown, `{"tier":"pro"}`, `"created":true`)
	s.set("sk-2", `{"labels":{"account":"two"},"limits":{"pro":{"budget":{"rate":"50/month"}}}}`, "!created")
	s.has("sk-1", 0, 999, 1000, "")
	s.has("sk-2", 0, 49, 50, "")
	s.send(http.MethodGet, known, "", http.StatusOK, `"id":"#sha256:`, `"note":"n"`, "!sk-1")
	s.send(http.MethodGet, "sk-1", "", http.StatusOK, `"id":"sk-1"`)
	s.bills("period=current&key=two&labels=account", "#,plan,budget,2031-01-01,2031-01-31,1,hits,0,0,,two")
	s.send(http.MethodDelete, known, "", http.StatusOK)
	s.send(http.MethodDelete, "sk-2", "", http.StatusOK)
	s.visit("/v1/clients/api", "", http.StatusOK, `"clients":[]`)
}

func TestAMonthOfTheCustomersOwn(t *testing.T) { bubble.Run(t, testAMonthOfTheCustomersOwn) }

func testAMonthOfTheCustomersOwn(t *testing.T) {
	s := newSeller(t, "2031-01-31")
	s.set("sk-1", `{"month":{"day":31,"zone":"Asia/Tokyo"},"labels":{"account":"a"}}`)
	s.has("sk-1", 10, 90, 100, "02-27 15:00")
	s.skipTo("2031-02-27 14:59:00")
	s.has("sk-1", 1, 89, 100, "02-27 15:00")
	s.skipTo("2031-02-27 15:01:00")
	s.has("sk-1", 20, 80, 100, "03-30 15:00")
	s.exports("", "#,plan,budget,2031-01-31,2031-02-27,11,hits,0,0,,,,0,") // the period has ended, and has no id yet
	s.skipTo("2031-02-27 15:05:00")
	s.bills("", "#,plan,budget,2031-01-31,2031-02-27,11,hits,0,0,")

	s.skipTo("2031-03-10")
	s.set("sk-1", `{"grants":{"pay":{"limit":"plan/budget","amount":5}}}`, "until 2031-03-30T15:00:00Z")
	s.set("sk-1", `{"month":{"day":5}}`, "until 2031-04-04T15:00:00Z")
	s.has("sk-1", 2, 83, 105, "04-04 15:00")
	s.bills("", "#,plan,budget,2031-01-31,2031-02-27,11,hits,0,0,")
	s.set("sk-1", `{"month":{"day":12}}`) // and no request follows before that day
	s.skipTo("2031-03-13")
	s.has("sk-1", 4, 96, 100, "04-11 15:00")
	s.bills("", "#,plan,budget,2031-02-28,2031-03-11,22,hits,0,0,")

	s.set("sk-2", `{"labels":{"account":"a","stripe":"=cus"}}`)
	s.has("sk-2", 40, 60, 100, "04-01 00:00")
	s.bills("period=2031-03-01..2031-03-31&account=account&labels=stripe", "a,plan,budget,2031-03-01,2031-03-31,46,hits,0,0,,'=cus")
	s.bills("period=2031-01..2031-03&account=account", "a,plan,budget,2031-01-01,2031-03-31,77,hits,0,0,")
	s.visit("/v1/billing?domain=api&period=2030-12-01..2031-03-01", "", http.StatusBadRequest, "the oldest that the ledger keeps")
}

func TestABypassedWalletIsBilledUnderNoOtherPlan(t *testing.T) {
	bubble.Run(t, testABypassedWalletIsBilledUnderNoOtherPlan)
}

func testABypassedWalletIsBilledUnderNoOtherPlan(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"prepaid","grants":{"a":{"limit":"wallet/credit","amount":500}}}`)
	s.visit("/v1/emergencies", `{"name":"outage","bypass":["api/wallet"],"for":"10m","change_reason":"test"}`, http.StatusOK)
	for _, hits := range []uint32{80, 120} { // together they are more than the free plan allows
		if v := s.ask(0, "sk-1", hits); !v.GetAllowed() {
			t.Errorf("%d hits are denied: %v", hits, v)
		}
	}
	s.bills("period=current", "#,wallet,credit,2031-01-01,2031-01-31,200,hits,0,0,")
	s.visit("/v1/explain", `{"domain":"api","attributes":{"api_key":"sk-1"}}`, http.StatusOK, "meters the request instead")
}

func TestAnUpgradeKeepsTheCount(t *testing.T) { bubble.Run(t, testAnUpgradeKeepsTheCount) }

func testAnUpgradeKeepsTheCount(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.has("sk-1", 90, 10, 100, "")
	s.cluster.Apply(s.cluster.Nodes[0], fmt.Sprintf(plans, 2000)) // only one of the two plans is newer now
	s.set("sk-1", `{"tier":"pro"}`)
	s.has("sk-1", 60, 1850, 2000, "")
	s.set("sk-1", `{"tier":null}`)
	s.has("sk-1", 0, 0, 100, "02-01 00:00")
	s.bills("period=current&policy=pro", "#,plan,budget,2031-01-01,2031-01-31,150,hits,0,0,")

	s.set("sk-1", `{"tier":"pro"}`)
	s.visit("/v1/emergencies", `{"name":"outage","bypass":["api/pro"],"for":"10m","change_reason":"test"}`, http.StatusOK)
	if v := s.ask(0, "sk-1", 5000); !v.GetAllowed() {
		t.Errorf("the bypass of one plan leaves the customer to the other: %v", v)
	}
	s.bills("period=current", "#,plan,budget,2031-01-01,2031-01-31,5150,hits,0,0,")
	s.skipTo("2031-02-01")
	s.bills("", "#,plan,budget,2031-01-01,2031-01-31,5150,hits,0,0,")
}

// A bucket that took the numbers of a smaller plan would forget what exceeds that plan's burst.
func TestInspectingAnotherPlanChangesNoCount(t *testing.T) {
	bubble.Run(t, testInspectingAnotherPlanChangesNoCount)
}

func testInspectingAnotherPlanChangesNoCount(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.cluster.Apply(s.cluster.Nodes[0], strings.NewReplacer("fixed_window, rate: 100/month", "token_bucket, rate: 100/366d",
		"fixed_window, rate: %d/month", "token_bucket, rate: 1000/366d").Replace(plans))
	s.set("sk-1", `{"tier":"pro"}`)
	s.has("sk-1", 900, 100, 1000, "")
	s.visit("/v1/keys/inspect", `{"domain":"api","attributes":{"api_key":"sk-1"},"policy":"free"}`, http.StatusOK)
	s.has("sk-1", 0, 100, 1000, "")
}

// The token of a reservation has the limit of its time, which must not undo a later change of the record.
func TestASettlementAfterAChangeOfTerms(t *testing.T) {
	bubble.Run(t, testASettlementAfterAChangeOfTerms)
}

func testASettlementAfterAChangeOfTerms(t *testing.T) {
	s := newSeller(t, "2031-01-20")
	reserve := apitest.Request("api", "api_key", "sk-1")
	reserve.Reserve, reserve.Hits = true, 40
	s.set("sk-1", `{"month":{"day":25}}`)
	for _, step := range []struct {
		fields     string
		cost       uint32
		left, most uint64
	}{
		{`{"month":{"day":10}}`, 10, 90, 100},
		{`{"month":{"day":15},"tier":"pro"}`, 200, 790, 1000},
	} {
		v, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), reserve)
		if err != nil {
			t.Fatal(err)
		}
		s.set("sk-1", step.fields)
		r, err := s.cluster.Nodes[1].Limiter.Settle(t.Context(), &weirv1.SettleRequest{Reservation: v.GetReservation(), Hits: step.cost})
		if err != nil || r.GetLimits()[0].GetRemaining() != step.left || r.GetLimits()[0].GetLimit() != step.most {
			t.Errorf("%+v: got %v, %v", step, r, err)
		}
	}
	s.skipTo("2031-02-11")
	s.has("sk-1", 0, 790, 1000, "02-15 00:00")
}

func TestAPrepaidBalance(t *testing.T) { bubble.Run(t, testAPrepaidBalance) }

func testAPrepaidBalance(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	c, err := client.New([]string{s.cluster.Nodes[1].Addresses().GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	grant := func(id string, amount int64, lines int) {
		t.Helper()
		got, err := c.Grant(t.Context(), "api", "sk-1", client.Grant{ID: id, Limit: "wallet/credit", Amount: amount})
		if err != nil || len(got.Changes) != lines {
			t.Fatalf("grant %s: got %+v, %v, want %d changes", id, got, err, lines)
		}
		s.agree()
	}
	if got, err := c.SetClient(t.Context(), "api", "sk-1", map[string]any{"tier": "prepaid"}); err != nil || !got.Created {
		t.Fatalf("got %+v, %v", got, err)
	}
	s.agree()
	if s.ask(0, "sk-1", 1).GetAllowed() {
		t.Fatal("an empty balance allows")
	}
	grant("a", 50, 1)
	grant("b", 20, 1)
	grant("a", 50, 0)
	s.has("sk-1", 60, 10, 70, "")
	s.skipTo("2034-06-01")
	for _, n := range slices.Clone(s.cluster.Nodes) {
		s.cluster.Leave(n)
		s.cluster.Restart(n)
		s.cluster.WaitReady()
	}
	s.cluster.Nodes = s.cluster.Running()
	if v := s.ask(0, "sk-1", 11); v.GetAllowed() || v.GetRetryAfter() >= 0 || v.GetReset_() != 0 {
		t.Fatalf("more than the balance: got %v, want a denial that no time ends", v)
	}
	s.visit("/v1/decide?domain=api&attr.api_key=sk-1&hits=11", "", http.StatusTooManyRequests, "the prepaid balance has 10 left")
	s.set("sk-1", `{"grants":{"c":{"limit":"wallet/credit","amount":30}}}`, "+ grants.earlier:wallet/credit: 70")
	reserve := apitest.Request("api", "api_key", "sk-1")
	reserve.Reserve, reserve.Hits = true, 40
	v, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), reserve)
	if err == nil {
		_, err = s.cluster.Nodes[1].Limiter.Settle(t.Context(), &weirv1.SettleRequest{Reservation: v.GetReservation(), Hits: 15})
	}
	if err != nil {
		t.Fatal(err)
	}
	s.has("sk-1", 0, 25, 100, "")
}

func TestWhoSeesSecretIDs(t *testing.T) { bubble.Run(t, testWhoSeesSecretIDs) }

func testWhoSeesSecretIDs(t *testing.T) {
	s := startSecured(t)
	admin, operator, reader := s.with("admin", "*"), s.with("operator", "api"), s.with("reader", "api")
	for _, step := range [][2]string{
		{"PUT /v1/policies/api?change_reason=test", fmt.Sprintf(plans, 1000)},
		{"PUT /v1/policies/*?change_reason=test", "domain: \"*\"\npolicies: [{name: all, key: [], limits: [{algorithm: token_bucket, rate: 9/s}]}]"},
		{"PATCH /v1/clients/api/sk-1", `{"grants":{"pay-7":{"limit":"plan/budget","amount":5}}}`},
		{"PATCH /v1/clients/api/sk-2", `{"access":"allow","access_until":"2200-01-01T00:00:00Z"}`},
		{"PUT /v1/lists/api/stolen", `{"attribute":"api_key","entries":[{"value":"sk-3"}]}`},
	} {
		if code, answer := admin.http(step[0], step[1]); code != http.StatusOK {
			t.Fatalf("%s: %d %s", step[0], code, answer)
		}
	}
	_, first := reader.http("GET /v1/clients/api?limit=1", "")
	cursor := regexp.MustCompile(`"next_cursor":"(.*?)"`).FindStringSubmatch(first)[1]
	if decoded, _ := base64.RawURLEncoding.DecodeString(cursor); strings.Contains(string(decoded), "sk-") {
		t.Errorf("a reader's cursor is %s", decoded)
	}
	for path, want := range map[string]string{
		"clients/api": "pay-7", "clients/api?cursor=" + cursor: "allow", "clients/api/sk-1": "#", "clients/api?prefix=sk": `"clients":[]`,
		"lists/api": "#", "lists/api/stolen": "#",
	} {
		_, answer := reader.http("GET /v1/"+path, "")
		if strings.Contains(answer, "sk-") || strings.Contains(answer, "sha256") || !strings.Contains(answer, want) {
			t.Errorf("%s shows a reader %s", path, answer)
		}
		if _, answer := operator.http("GET /v1/"+path, ""); strings.Contains(answer, "sk-") != (path == "clients/api/sk-1") {
			t.Errorf("%s shows an operator %s", path, answer)
		}
	}
	for _, fields := range []string{`{"access_until":null}`, `{"access":"allow"}`} {
		if code, answer := operator.http("PATCH /v1/clients/api/sk-2", fields); code != http.StatusForbidden {
			t.Errorf("an operator of one domain gets past the policies of * with %s: %d %s", fields, code, answer)
		}
	}
	poll.Eventually(t, "the grant in the audit log", poll.True(func() bool {
		_, log := admin.http("GET /v1/audit", "")
		return strings.Contains(log, "pay-7") && !strings.Contains(log, "sk-")
	}))
}
