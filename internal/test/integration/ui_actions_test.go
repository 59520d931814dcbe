package integration

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A supportDesk is the dashboard of namedPlans, on 20 January.
type supportDesk struct {
	keysSite
	clock *seller
}

func startSupportDesk(t *testing.T) supportDesk {
	clock := newSeller(t, "2027-01-20")
	clock.cluster.Apply(clock.cluster.Nodes[0], namedPlans)
	return supportDesk{keysSite{t, clock.cluster.Nodes[0]}, clock}
}

// search returns the page that a search for a value leads to.
func (s supportDesk) search(value string, texts ...string) string {
	s.Helper()
	return s.page("/ui/customers", url.Values{"value": {value}}, http.StatusOK, texts...)
}

// act sends a form of a customer's page with some fields set, and confirms it if it is asked to.
func (s supportDesk) act(id, what, set string, texts ...string) {
	s.Helper()
	page := s.search(id)
	for asks := true; asks; {
		forms := formsOf(page, map[string]string{"why": "a test"})
		at := slices.IndexFunc(forms, func(f pageForm) bool { return f.fields.Get("what") == what })
		if at < 0 {
			s.Fatalf("the page of %s has no form %s:\n%s", id, what, textOf(page))
		}
		maps.Copy(forms[at].fields, formOf(set))
		asks = forms[at].fields.Has("ask")
		page = s.page(forms[at].action, forms[at].fields, http.StatusOK)
	}
	s.clock.agree()
	for _, text := range texts {
		if !strings.Contains(textOf(page), text) {
			s.Errorf("%s of %s: the page lacks %q:\n%s", what, id, text, textOf(page))
		}
	}
}

var setByTheLog = regexp.MustCompile(`,\s*"(version|updated)": ?("[^"]*"|\d+)`)

func (s supportDesk) record(id string) string {
	return setByTheLog.ReplaceAllString(s.page("/v1/clients/shop/"+id, nil, http.StatusOK), "")
}

func TestEachActionAndItsUndoLeaveTheRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		for i, fields := range []string{
			`"tier":"pro"`,
			`"tier":"pro","tier_until":"2027-01-23T00:00:00Z"`,
			`"tier":"pro","tier_until":"2027-01-23T00:00:00Z","next_tier":"prepaid"`,
			`"tier":"pro","tier_until":"period","next_tier":"prepaid"`,
			`"tier":"pro","tier_until":"2028-01-01T00:00:00Z"`,
			`"access":"allow"`,
			`"access":"allow","access_until":"2027-03-01T00:00:00Z"`,
		} {
			id := fmt.Sprint("sk-", i)
			s.changeClient(`"id":"` + id + `",` + fields)
			s.clock.agree()
			before := s.record(id)
			pairs := [][4]string{
				{"cancel", "then=block", "uncancel", ""},
				{"block", "", "unblock", ""},
				{"override", "amount=50&until=2027-01-25", "end", ""},
				{"override", "amount=50", "end", ""},
				{"label", "name=region&text=eu", "label", "name=region&text="},
			}
			if i > 0 {
				pairs = pairs[:2] // the others do not depend on ends and access
			}
			for _, pair := range pairs {
				s.act(id, pair[0], pair[1], "was changed")
				during := s.record(id)
				if strings.Contains(fields, "2027-01-23") && !strings.Contains(during, "2027-01-23") {
					t.Errorf("%s has moved the end of a trial: %s", pair[0], during)
				}
				s.act(id, pair[2], pair[3], "was changed")
				if after := s.record(id); after != before {
					t.Errorf("%s and %s have changed\n%s to\n%s", pair[0], pair[2], before, after)
				}
			}
			// The API's undo outlasts other changes, and can be repeated.
			for _, patch := range []string{
				`"tier_until":"period","next_access":"block","access":"block"`, `"tier_until":"period","next_access":"block","note":"n"`,
				`"tier_until":"previous","access":"previous"`, `"tier_until":"previous","access":"previous","note":null`,
			} {
				s.changeClient(`"id":"` + id + `",` + patch)
			}
			if after := s.record(id); after != before {
				t.Errorf("the word previous has changed\n%s to\n%s", before, after)
			}
		}
	})
}

func TestActionsDoWhatTheirLabelsSay(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.changeClient(`"id":"sk-ann","labels":{"name":"Ann Smith"},"limits":{"starter":{"budget":{"rate":"6000000/month"}}}`)
		s.search("smith", "<h1>Ann Smith</h1>")
		s.act("sk-ann", "override", "amount=50&until=2027-01-25", "of $50.00", "overrides.plan.budget.rate: $50.00/month")
		s.next(keysOK, "api_key=sk-ann", "microusd=30000000")
		s.act("sk-ann", "tier", "tier=pro", "$30.00 of $50.00")
		s.next(keysOK, "api_key=sk-ann", "microusd=1000000")

		key := s.page(s.find(s.search("sk-ann"), `href="([^"]*)" data-test="change"`), nil, http.StatusOK)
		s.page(s.action(key, "block"), keysBlock("api_key"), http.StatusOK, "The block is active")
		s.page("/ui/customers/list?domain=shop", nil, http.StatusOK, `denied">blocked`)
		s.search("Ann", "Blocked by the list blocked-api_key")
		s.changeClient(`"id":"sk-ann","access":"block"`)
		s.act("Ann", "unblock", "", "The block was lifted")
		s.next(keysOK, "api_key=sk-ann", "microusd=1000000")

		s.changeClient(`"id":"sk-bob","tier":"prepaid"`)
		s.act("sk-bob", "grant", "amount=500&id=pi_1", "$500.00 of wallet/credit")
		s.next(keysOK, "api_key=sk-bob", "microusd=8000000")
		change := s.find(s.search("sk-bob"), `action="(/ui/customers/change[^"]*)"`)
		s.page(change, formOf("what=ungrant&id=pi_1&ask=yes"), http.StatusOK, "Take grant pi_1 back", "$8.00 in debt")
		s.act("sk-bob", "ungrant", "", "-$500.00 of wallet/credit")
		s.page(change, formOf("what=grant&limit=wallet/credit&amount=500&id=pi_1"), http.StatusConflict, "pi_1&#34; is that of a grant")
		s.clock.visit("/v1/check", `{"domain":"shop","attributes":{"user":"bob"}}`, http.StatusOK)
		again := &weirv1.RecordChange_ClientFields{
			ClientFields: []byte(`{"domain":"shop","id":"sk-bob","grants":{"pi_1":{"limit":"wallet/credit","amount":500000000}}}`),
		}
		out, err := s.node.Admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: again}}})
		if err != nil || !strings.Contains(fmt.Sprint(out.GetWarnings()), "was taken back") {
			t.Errorf("a repeated webhook gets %v, %v; want a warning", out, err)
		}

		s.page("/ui/keys/one?domain=shop&policy=login&value=bob+", nil, http.StatusOK, "1 of 1")
		s.page("/ui/keys/one?domain=shop&policy=login&key.user=bob+", nil, http.StatusOK, `bob\x20`, "nothing is used")
	})
}

func TestFiltersAndMenusFindWhatPagesShow(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.next(keysOK, "user=7")
		s.next(keysLimited, "user=7")
		s.next(keysOK, "api_key=sk-ann", "microusd=1000000")
		s.page("/ui/violations?policy=shop/login&attribute=user%3D7", nil, http.StatusOK, `data-test="violation"`)
		s.page("/v1/violations?attribute=user%3D7", nil, http.StatusOK, `"login"`)
		s.page("/ui/keys?policy=shop/login", nil, http.StatusOK, `data-test="top-key"`)
		s.page("/ui/security?kind=Credential+stuffing", nil, http.StatusOK, "No incident matches")
		s.page("/ui/customers?domain=shop&value=sk-ann", nil, http.StatusOK, `list="domains" value=""`)
		s.clock.skipTo("2027-02-20")
		s.next(keysOK, "api_key=sk-ann", "microusd=1000000")
		for period, day := range map[string]string{"current": "2027-02-20,", "2027-02": "2027-02-20,", "closed": "2027-01-20,", "2027-01": "2027-01-20,"} {
			export := s.find(s.page("/ui/billing?domain=shop&period="+period, nil, http.StatusOK), `href="([^"]*)"[^>]*"export-ledger"`)
			if rows := s.page(export, nil, http.StatusOK, day); strings.Count(rows, "-20,") != 1 {
				t.Errorf("the ledger of the period %s is\n%s", period, rows)
			}
		}
		s.clock.cluster.Apply(s.node, strings.ReplaceAll(namedPlans[:strings.Index(namedPlans, "  - name: wallet")], "    meter: true\n", ""))
		s.page("/ui/billing?domain=shop", nil, http.StatusOK, "<option selected>shop", `data-test="billing-row"`)
		if status, text := send(t, s.node, "DELETE /v1/policies/shop", "", ""); status != http.StatusOK {
			t.Fatal(text)
		}
		s.page(s.find(s.page("/ui/policies", nil, http.StatusOK), `"emptied">[^<]*<a href="([^"#]*)`), nil, http.StatusOK, `data-test="version-row"`)
	})
}

func TestAFormOutlastsItsLogin(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		g := startGuarded(t, 1)
		const edit, text = "POST /ui/policies/shop/~edit", "domain: shop\npolicies: [{name: <mine>, key: [user]}]\n"
		kept := formsOf(g.ask(edit, url.Values{"text": {text}, "version": {"0"}}.Encode()).is(http.StatusUnauthorized, "Log in in a new tab").text, nil)[0]
		cookie := g.logIn(g.key)
		if got := formsOf(g.ask("POST "+kept.action, kept.fields.Encode(), "Cookie", cookie).text, nil); got[len(got)-1].fields.Get("text") != text {
			t.Errorf("after the login, the editor has %q", got[len(got)-1].fields)
		}
		g.ask(edit, "text="+strings.Repeat("x", 100_000)).is(http.StatusUnauthorized, "reload this page")

		const create = "name=olga&role=reader&domains=shop&days=1&once=T"
		g.ask("POST /ui/access", create, "Cookie", cookie).is(http.StatusOK, "ends in 24 h")
		kept = formsOf(g.ask("POST /ui/access", create).is(http.StatusUnauthorized).text, nil)[0]
		g.ask("POST /ui/access", kept.fields.Encode(), "Cookie", cookie).is(http.StatusOK)
		if page := g.ask("GET /ui/access", "", "Cookie", cookie).text; strings.Count(page, `data-test="revoke"`) != 2 {
			t.Errorf("a form that was sent again after a login has made another key:\n%s", textOf(page))
		}
		g.ask("POST /ui/access", "name=olga&days=90", "Cookie", cookie).is(http.StatusOK, "because its principal ends then")
		g.ask("POST /ui/access/renew?name=olga", "days=100", "Cookie", cookie).is(http.StatusSeeOther)
		g.ask("GET /ui/access", "", "Cookie", cookie).is(http.StatusOK, "ends in 89 days")
	})
}

func TestLiftingABlockExemptsOnlyWithinTheCallersRights(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		g := startGuarded(t, 1)
		for _, document := range []string{keysGlobal, figuresShop} {
			if _, err := g.Cluster.Cluster.Apply(g.admin, g.Nodes[0], document); err != nil {
				t.Fatal(err)
			}
		}
		as := func(key string) []string {
			return []string{"Authorization", "Bearer " + key, "Content-Type", "application/json"}
		}
		operator := g.newKey("olga", "operator", "shop").GetKey()
		for _, access := range []string{"allow", "block"} {
			g.ask("PATCH /v1/clients/shop/ann", `{"access":"`+access+`"}`, as(g.key)...).is(http.StatusOK)
		}
		g.ask("PATCH /v1/clients/shop/ann", `{"access":"previous"}`, as(operator)...).is(http.StatusForbidden, "needs the scope *")
		cookie := g.logIn(operator)
		done := g.ask("POST /ui/customers/change?domain=shop&value=ann", formOf("what=unblock").Encode(), "Cookie", cookie).is(http.StatusSeeOther)
		g.ask("GET "+done.Header.Get("Location"), "", "Cookie", cookie).is(http.StatusOK, "- access: block", "not exempt again")
	})
}

func TestACustomerWithoutARecordKeepsHerCounts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.changeClient(`"id":"sk-other"`)
		s.next(keysOK, "api_key=sk-guest", "microusd=5000000")
		key := s.page(s.find(s.search("sk-guest"), `href="([^"]*)" data-test="change"`), nil, http.StatusOK)
		if says := textOf(key); !strings.Contains(says, "The next check is denied") || strings.Contains(says, "is missing") {
			t.Errorf("the page of a key whose budget is used up says: %s", says)
		}
		key = s.page(s.action(key, "block"), keysBlock("api_key"), http.StatusOK)
		s.page(s.find(key, `href="([^"]*)" data-test="customer"`), nil, http.StatusOK, "Blocked by the list")
		s.act("sk-guest", "unblock", "", "no record")
		s.act("sk-guest", "grant", "amount=2", "was created")
		if page := s.page("/ui/customers/list?domain=shop", nil, http.StatusOK, "$5.00 of $7.00"); strings.Contains(page, "sk-") {
			t.Error("the list has a secret id")
		}
	})
}

func TestATierThatRequestsSendIsNoFormerPlan(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.changeClient(`"id":"sk-bob","grants":{"pi_1":{"limit":"wallet/credit","amount":5000000}}`)
		s.next(keysOK, "api_key=sk-bob", "client.tier=prepaid", "microusd=1000000")
		if page := s.search("sk-bob", "$1.00 of $5.00"); strings.Contains(strings.ToLower(page), "former") {
			t.Errorf("the plan that the requests select is a former one:\n%s", textOf(page))
		}

		s.next(keysOK, "api_key=sk-ann", "client.tier=pro", "microusd=9000000")
		page := s.search("sk-ann", "$9.00 of $20.00")
		if strings.Count(page, `"customer-limit"`) != 1 {
			t.Errorf("plans that share a count have several rows:\n%s", textOf(page))
		}
		key := s.page(s.find(page, `href="([^"]*)" data-test="change"`), nil, http.StatusOK, "$9.00 of $20.00")
		s.page(s.action(key, "reset"), url.Values{"confirm": {"yes"}}, http.StatusOK, "$0.00 of $20.00")

		// A tier that the record has had is no sent one.
		s.changeClient(`"id":"sk-eve","tier":"pro"`)
		s.next(keysOK, "api_key=sk-eve", "microusd=1000000")
		s.act("sk-eve", "tier", "tier=", "$1.00 of $5.00")
		if page := s.search("sk-eve"); strings.Contains(page, "of $20.00") {
			t.Errorf("a customer still has the plan that she has left:\n%s", textOf(page))
		}
	})
}

func TestLiftingTheBlockOfACancellationKeepsAnExemption(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.changeClient(`"id":"sk-ann","tier":"pro","access":"allow"`)
		s.act("sk-ann", "cancel", "then=block")
		s.clock.skipTo("2027-02-02")
		s.search("sk-ann", `denied">blocked`, "is exempt again afterwards")
		s.act("sk-ann", "unblock", "", "exempt and not metered")
	})
}

func TestAnUndoThatRepeatsTheTierKeepsTheEndOfATrial(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.changeClient(`"id":"sk-ann","tier":"pro","tier_until":"2027-01-23T00:00:00Z"`)
		before := s.record("sk-ann")
		s.changeClient(`"id":"sk-ann","tier_until":"period","next_access":"block"`)
		for range 2 {
			s.changeClient(`"id":"sk-ann","tier":"pro","tier_until":"previous"`)
			if after := s.record("sk-ann"); after != before {
				t.Errorf("the undo has changed\n%s to\n%s", before, after)
			}
		}
	})
}

func TestABalanceIsOfferedNoOverride(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startSupportDesk(t)
		s.clock.cluster.Apply(s.node, namedPlans[:strings.Index(namedPlans, "  - {name: partner")])
		s.changeClient(`"id":"sk-bob","tier":"prepaid"`)
		if page := s.search("sk-bob", "Give a grant"); strings.Contains(page, "Override a limit") {
			t.Error("the page has a form without a limit to choose")
		}
	})
}
