package integration

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const customersShop = `domain: shop
clients: {attribute: api_key}
policies:
  - {name: quota, key: [api_key], meter: true, limits: [{name: year, algorithm: token_bucket, rate: 4/366d}]}
  - {name: pair, key: [user, method], limits: [{name: year, algorithm: token_bucket, rate: 100/366d}]}
`

func TestCustomers(t *testing.T) { bubble.Run(t, testCustomers) }

func testCustomers(t *testing.T) {
	c := nodetest.Start(t, 2)
	c.Apply(c.Nodes[0], customersShop)
	s := keysSite{t, c.Nodes[0]}
	search := func(value string, texts ...string) string {
		t.Helper()
		page := s.page("/ui/customers", url.Values{"value": {value}}, http.StatusOK, texts...)
		if strings.Contains(page, "sk-") {
			t.Fatalf("the search for %s shows a secret:\n%s", value, page)
		}
		return page
	}
	firstKey := func(page string) string {
		t.Helper()
		return s.page(s.find(page, `href="([^"]*)" data-test="change"`), nil, http.StatusOK)
	}
	for _, key := range []string{"sk-a", "sk-a", "sk-b", "sk-b", "sk-b"} {
		s.next(keysOK, "api_key="+key, "user=<ann>", "method=GET")
	}
	search("user=<ann>", "&lt;ann&gt;", "5 of 100")
	search("nobody", "No key with exactly this value")

	// The fullest key was never denied and has no record, so only the ledger leads to it.
	s.page(s.action(firstKey(search("", "3 of 4", "2 of 4", "5 of 100")), "reset"), url.Values{}, http.StatusOK, "0 of 4")
	page := firstKey(search("sk-b", "0 of 4", `data-test="history"`, "hits 3"))
	if strings.Contains(page, "sk-") {
		t.Fatalf("the page of a key shows its secret:\n%s", page)
	}
	change := func(page string) string { return s.find(page, `action="(/ui/customers/change[^"]*)"`) }
	s.page(s.find(page, `href="([^"]*)" data-test="customer"`), nil, http.StatusOK, "no record")
	s.page(s.action(page, "block"), keysBlock("api_key"), http.StatusOK, "The block is active")
	s.next(keysBlocked, "api_key=sk-b")
	search("sk-b", `data-test="violation"`)

	record := &weirv1.RecordChange_Client{Client: []byte(`{"domain":"shop","id":"sk-a","tier":"gold","labels":{"name":"acme"}}`)}
	put := &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: record}}}
	if _, err := weirv1.NewAdminClient(s.node.Conn).ChangeRecords(t.Context(), put); err != nil {
		t.Fatal(err)
	}
	override := change(search("acme", "2 of 4", "hits 2"))
	s.page(override, formOf("what=override&limit=quota/year&amount=lots"), http.StatusBadRequest, `value="lots"`)
	s.page(override, formOf("what=override&limit=quota/year&amount=9/366d"), http.StatusOK, "2 of 9", "tier gold", "contract")
	s.page(override, formOf("what=end&term=limits/quota/year"), http.StatusOK, "2 of 4")
	s.page("/ui/customers?search=AAAA", nil, http.StatusBadRequest, "search again")

	const editor = "/ui/policies/shop/~edit"
	form := url.Values{"text": {strings.Replace(customersShop, "100/", "2/", 1)}, "reason": {"abuse"}}
	form.Set("version", s.find(s.page(editor, nil, http.StatusOK), `name="version" value="(\d+)"`))
	plan := s.page(editor, form, http.StatusOK, "denies more", "about 3 of its 5 checks")
	form.Set("planned", s.find(plan, `name="planned" value="(\w+)"`))
	form.Set("step", "rollout")
	s.page(editor, form, http.StatusOK, `data-test="rollout"`)
}

// formOf returns a form of a customer's page with a reason.
func formOf(query string) url.Values {
	form, _ := url.ParseQuery(query + "&why=a+deal")
	return form
}

const namedPlans = `domain: shop
clients: {attribute: api_key}
policies:
  - name: starter
    id: plan
    group: plan
    key: [api_key]
    meter: true
    limits: [{name: budget, algorithm: fixed_window, rate: 5_000_000/month, cost: {attribute: microusd}}]
  - name: pro
    id: plan
    group: plan
    match: {client.tier: pro}
    key: [api_key]
    meter: true
    limits: [{name: budget, algorithm: fixed_window, rate: 20_000_000/month, cost: {attribute: microusd}}]
  - name: wallet
    group: plan
    match: {client.tier: prepaid}
    key: [api_key]
    meter: true
    limits: [{name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: microusd}}]
  - {name: partner, match: {api_key: "pk-*"}, key: [api_key], limits: [{algorithm: token_bucket, rate: 1/h}]}
  - {name: login, key: [user], limits: [{name: tries, algorithm: sliding_log, rate: 1/h}]}
`

func namedClients() *weirv1.ChangeRecordsRequest {
	in := &weirv1.ChangeRecordsRequest{ChangeReason: "sign-up"}
	for _, fields := range []string{
		`"id":"sk-ini","labels":{"account":"initech","region":"eu"},"month":{"day":17,"zone":"Europe/Berlin"}`,
		`"id":"sk-inn","labels":{"name":"Inner <Circle>","region":"eu"}`,
	} {
		fields := &weirv1.RecordChange_ClientFields{ClientFields: []byte(`{"domain":"shop",` + fields + `}`)}
		in.Changes = append(in.Changes, &weirv1.RecordChange{What: fields})
	}
	return in
}

func TestACustomersPlanInTheDashboard(t *testing.T) { bubble.Run(t, testACustomersPlanInTheDashboard) }

func testACustomersPlanInTheDashboard(t *testing.T) {
	clock := newSeller(t, "2027-01-20") // a Wednesday
	clock.cluster.Apply(clock.cluster.Nodes[0], namedPlans)
	s := keysSite{t, clock.cluster.Nodes[0]}
	if _, err := s.node.Admin.ChangeRecords(t.Context(), namedClients()); err != nil {
		t.Fatal(err)
	}
	clock.agree()
	s.next(keysOK, "api_key=sk-ini", "microusd=4500000")
	s.next(keysOK, "user=ann")
	for range 3 {
		s.next(keysLimited, "api_key=sk-ini", "microusd=1000000")
	}
	s.next(keysLimited, "user=ann")
	before := func(page, first, second string) {
		t.Helper()
		if at := strings.Index(page, first); at < 0 || strings.Index(page, second) < at {
			t.Errorf("%q is not before %q:\n%s", first, second, page)
		}
	}
	before(s.page("/ui/customers", nil, http.StatusOK, "$4.50 of $5.00"), "initech", "ann")
	before(s.page("/ui/violations?by=denied", nil, http.StatusOK, "$5.00 per month, from the 17th", "1 per hour"), "initech", "ann")
	s.page("/ui/customers?value=IN", nil, http.StatusOK, "Choose a customer", "initech", "Inner &lt;Circle&gt;")
	s.page("/ui/customers?value=eu", nil, http.StatusOK, "Choose a customer")
	s.page("/ui/violations?customer=eu", nil, http.StatusBadRequest, "several customers", "initech")
	page := s.page("/ui/customers?value=Init", nil, http.StatusOK, "Jan 17 to Feb 16, 2027", "Daily use of plan/budget", "upright",
		"counted as plan/budget")
	s.page(s.find(page, `href="([^"]*)" data-test="change"`), nil, http.StatusOK, "initech", "this key was denied 3 times")
	change := s.find(page, `action="(/ui/customers/change[^"]*)"`)
	send := func(form string, code int, texts ...string) string {
		t.Helper()
		page := s.page(change, formOf(form), code, texts...)
		clock.agree()
		return page
	}

	send("what=override&limit=starter/budget&amount=2x", http.StatusBadRequest, "needs a last day")
	send("what=override&limit=starter/budget&amount=2x&until=2027-01-19", http.StatusBadRequest, "not today or a later day")
	for range 2 { // a form that is sent twice has its effect once
		send("what=override&limit=starter/budget&amount=2x&until=2027-01-22", http.StatusOK, "of $10.00", "Sat, Jan 23, 2027, 00:00 CET")
	}
	s.next(keysOK, "api_key=sk-ini", "microusd=1000000")
	clock.skipTo("2027-01-23")
	s.next(keysLimited, "api_key=sk-ini", "microusd=1")
	for range 2 {
		send("what=grant&limit=starter/budget&amount=$2.50&id=pi_1", http.StatusOK, "$5.00 of $7.50", "pi_1", "Feb 17, 2027")
	}
	send("what=grant&limit=starter/budget&amount=2,50&id=pi_2", http.StatusBadRequest, "like $20 or $1,200.50")
	send("what=tier&tier=Pro", http.StatusOK, "the policies name prepaid, pro")
	if page := send("what=tier&tier=pro", http.StatusOK, "$5.00 of $22.50"); strings.Count(page, `"customer-limit"`) != 1 {
		t.Errorf("plans that share a count have several rows:\n%s", page)
	}
	send("what=tier&tier=prepaid", http.StatusOK)
	send("what=grant&limit=wallet/credit&amount=3&id=pi_3", http.StatusOK, "$0.00 of $3.00", "only by a grant", "Former use of plan/budget")
	send("what=tier&tier=prepaid", http.StatusOK, "like that already")
	s.next(keysOK, "api_key=sk-ini", "microusd=2000000")
	send("what=label&name=name&text=Initech+Inc.", http.StatusOK, "Initech Inc.", ">initech<")
	before(send("what=tier", http.StatusOK), "starter</a>", `wallet</a> <span class="badge">former plan`)

	page = s.page("/ui/billing?domain=shop", nil, http.StatusOK, "Initech Inc.", "2027-01-17 to 2027-02-16", "$5.50")
	s.page(s.find(page, `href="([^"]*)" type="text/csv" data-test="export-billing"`), nil, http.StatusOK, ",plan,budget,2027-01-17,2027-02-16,5500000,")
	s.page(s.find(page, `href="([^"]*)" type="text/csv" data-test="export-ledger"`), nil, http.StatusOK, "2027-01-20,plan,budget,")
	s.page("/ui/billing?domain=shop&period=soon", nil, http.StatusBadRequest, "is not a period")
}

// A bucket adopts the numbers that it is inspected with, and a smaller token bucket forgets what is beyond its burst.
func TestLookingAtAFormerPlanChangesNoCount(t *testing.T) {
	bubble.Run(t, testLookingAtAFormerPlanChangesNoCount)
}

func testLookingAtAFormerPlanChangesNoCount(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], `domain: shop
policies:
  - {name: starter, id: plan, group: plan, key: [client], limits: [{name: pace, algorithm: token_bucket, rate: 1/366d}]}
  - {name: pro, id: plan, group: plan, match: {client.tier: pro}, key: [client], limits: [{name: pace, algorithm: token_bucket, rate: 5/366d}]}
`)
	s := keysSite{t, c.Nodes[0]}
	set := func(fields string) {
		patch := &weirv1.RecordChange_ClientFields{ClientFields: []byte(`{"domain":"shop","id":"acme",` + fields + `}`)}
		if _, err := s.node.Admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: patch}}}); err != nil {
			t.Fatal(err)
		}
	}
	s.next(keysOK, "client=acme")
	set(`"tier":"pro","limits":{"plan":{"pace":{"rate":"4/366d"}},"starter":{"pace":{"rate":"2/366d"}}}`)
	for range 3 {
		s.next(keysOK, "client=acme")
	}
	for _, access := range []string{"block", "none"} {
		set(`"access":"` + access + `"`)
		s.page("/ui/keys/one?domain=shop&policy=starter&key.client=acme", nil, http.StatusOK, "has left this plan")
		s.page("/ui/customers?value=acme", nil, http.StatusOK, "4 of 4", "pro/pace: 4 in 366d", "no effect in the present plan")
	}
	s.next(keysLimited, "client=acme")
}

func TestAReaderSeesNamesAndNoSecrets(t *testing.T) { bubble.Run(t, testAReaderSeesNamesAndNoSecrets) }

func testAReaderSeesNamesAndNoSecrets(t *testing.T) {
	g := startGuarded(t, 1)
	n := g.Nodes[0]
	if _, err := g.Cluster.Cluster.Apply(g.admin, n, namedPlans); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Admin.ChangeRecords(g.admin, namedClients()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		g.ask("POST /v1/check", `{"domain":"shop","attributes":{"api_key":"sk-ini","microusd":"4000000"}}`, "Authorization", "Bearer "+g.key)
	}
	key := g.newKey("rita", "reader", "shop").GetKey()
	reader, stranger := []string{"Authorization", "Bearer " + key}, []string{"Cookie", g.logIn(g.newKey("sam", "operator", "other").GetKey())}
	hash := url.QueryEscape(keysSite{T: t}.find(g.ask("GET /v1/violations?customer=Initech", "", reader...).text, `(#[0-9a-f]{12})`))
	for _, path := range []string{
		"/ui/", "/ui/keys", "/ui/violations", "/ui/customers", "/ui/customers?value=init", "/ui/customers?value=" + hash,
		"/ui/policies/shop/starter", "/ui/keys/one?domain=shop&policy=starter&key.api_key=" + hash, "/ui/billing", "/ui/billing.csv?domain=shop",
		"/ui/violations?customer=eu", "/v1/violations?attribute=account:initech", "/v1/keys/top",
	} {
		if text := g.ask("GET "+path, "", reader...).text; !strings.Contains(text, "initech") || strings.Contains(text, "sk-in") {
			t.Errorf("%s lacks the name or has the secret:\n%s", path, text)
		}
		if text := g.ask("GET "+path, "", stranger...).text; strings.Contains(text, "initech") {
			t.Errorf("%s shows a customer of another domain:\n%s", path, text)
		}
	}
	if text := g.ask("GET /ui/customers?value=sk-", "", reader...).text; strings.Contains(text, "initech") {
		t.Errorf("the beginning of a secret finds its customer:\n%s", text)
	}
	for _, caller := range [][]string{reader, stranger} {
		g.ask("POST /ui/customers/change?domain=shop&value="+hash, formOf("what=tier&tier=pro").Encode(), caller...).is(http.StatusForbidden)
	}
	g.ask("POST /ui/customers/change?domain=shop&value="+hash, formOf("what=tier&tier=x").Encode(), "Cookie", g.logIn(g.key)).is(http.StatusSeeOther)
	g.ask("GET /ui/audit", "", "Authorization", "Bearer "+g.key).is(http.StatusOK, "<bdi>initech")

	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+key)
	in := &weirv1.ExplainRequest{Customer: "initech"}
	told, err := n.Admin.Explain(ctx, in)
	if text := told.String(); err != nil || strings.Contains(text, "sk-") || !strings.Contains(text, "which does not match") {
		t.Errorf("got %v, %v, want an explanation with the hash in place of the secret", text, err)
	}
	in.Documents = []*weirv1.Document{{Text: namedPlans}}
	if _, err := n.Admin.Explain(ctx, in); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a reader tests a secret with its own documents: got %v, want a refusal", err)
	}
}

func TestExportsSayWhatTheyLack(t *testing.T) { bubble.Run(t, testExportsSayWhatTheyLack) }

func testExportsSayWhatTheyLack(t *testing.T) {
	s := keysStart(t, 1)
	s.check("user=ann")
	s.check("user=bob")
	answer := s.open("/v1/usage?by=user&limit=1&format=csv", nil, "*/*")
	defer func() { _ = answer.Body.Close() }()
	if h := answer.Header; h.Get("Weir-Distinct") != "2" || h.Get("Weir-Since") == "" || !strings.Contains(h.Get("Content-Disposition"), "top-1-of-2") {
		t.Errorf("got %v", h)
	}
	s.page("/ui/keys", nil, http.StatusOK, "complete only since")
}
