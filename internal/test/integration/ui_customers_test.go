package integration

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const customersShop = `domain: shop
clients: {attribute: api_key}
policies:
  - {name: quota, key: [api_key], meter: true, limits: [{name: year, algorithm: token_bucket, rate: 4/366d}]}
  - {name: pair, key: [user, method], limits: [{name: year, algorithm: token_bucket, rate: 100/366d}]}
`

func TestCustomers(t *testing.T) {
	t.Parallel()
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
	s.page(s.action(page, "override"), url.Values{"limit.year": {"9/366d"}, "why": {"a deal"}}, http.StatusBadRequest, "first record of the domain")
	s.page(s.action(page, "block"), keysBlock("api_key"), http.StatusOK, "The block is in force")
	s.next(keysBlocked, "api_key=sk-b")
	search("sk-b", `data-test="violation"`)

	record := &weirv1.RecordChange_Client{Client: []byte(`{"domain":"shop","id":"sk-a","tier":"gold","labels":{"name":"acme"}}`)}
	change := &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: record}}}
	if _, err := weirv1.NewAdminClient(s.node.Conn).ChangeRecords(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	override := s.action(firstKey(search("acme", "2 of 4", "hits 2")), "override")
	s.page(override, url.Values{"limit.year": {"lots"}, "why": {"a deal"}}, http.StatusBadRequest, `value="lots"`)
	s.page(override, url.Values{"limit.year": {"9/366d"}, "why": {"a deal"}}, http.StatusOK, "2 of 9", "tier gold")
	s.page(override, url.Values{"why": {"it is over"}}, http.StatusOK, "2 of 4")
	s.page("/ui/customers?search=AAAA", nil, http.StatusBadRequest, "search again")

	const editor = "/ui/policies/shop/~edit"
	form := url.Values{"text": {strings.Replace(customersShop, "100/", "2/", 1)}, "reason": {"abuse"}}
	form.Set("version", s.find(s.page(editor, nil, http.StatusOK), `name="version" value="(\d+)"`))
	plan := s.page(editor, form, http.StatusOK, "denies more", "about 3 of its 5 checks")
	form.Set("planned", s.find(plan, `name="planned" value="(\w+)"`))
	form.Set("step", "rollout")
	s.page(editor, form, http.StatusOK, `data-test="rollout"`)
}

func TestExportsSayWhatTheyLack(t *testing.T) {
	t.Parallel()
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
