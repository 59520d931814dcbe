package integration

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// listedNames returns the customers of a page in their order.
func listedNames(page string) (names []string) {
	for _, m := range regexp.MustCompile(`<a class="name" href="/ui/customers[^"]*"><bdi>([^<]*)`).FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return names
}

// The small plan's customer has used less than any of the large plan, but the largest share.
func TestTheListOfCustomers(t *testing.T) { bubble.Run(t, testTheListOfCustomers) }

func testTheListOfCustomers(t *testing.T) {
	clock := newSeller(t, "2027-01-20")
	clock.cluster.Apply(clock.cluster.Nodes[0], namedPlans)
	s := keysSite{t, clock.cluster.Nodes[0]}
	in := namedClients()
	add := func(fields string) {
		patch := &weirv1.RecordChange_ClientFields{ClientFields: []byte(`{"domain":"shop",` + fields + `}`)}
		in.Changes = append(in.Changes, &weirv1.RecordChange{What: patch})
	}
	for i := range 110 {
		add(fmt.Sprintf(`"id":"sk-%d","tier":"pro","labels":{"name":"Large %03d"}`, i, i))
	}
	add(`"id":"sk-pre","tier":"prepaid","labels":{"name":"Wallet"},"grants":{"g":{"limit":"wallet/credit","amount":3000000}}`)
	if _, err := s.node.Admin.ChangeRecords(t.Context(), in); err != nil {
		t.Fatal(err)
	}
	clock.agree()
	for i := range 110 {
		s.next(keysOK, fmt.Sprint("api_key=sk-", i), fmt.Sprint("microusd=", 10_000_000+i))
	}
	s.next(keysOK, "api_key=sk-ini", "microusd=4950000")
	s.next(keysOK, "api_key=sk-pre", "microusd=1000000")

	begins := func(page string, want ...string) string {
		t.Helper()
		if got := strings.Join(listedNames(page), ", "); !strings.HasPrefix(got, strings.Join(want, ", ")) {
			t.Errorf("the page lists %.100s, want %q first", got, want)
		}
		if strings.Contains(page, "sk-") {
			t.Error("the page has a secret id")
		}
		return page
	}
	const list = "/ui/customers/list?domain=shop"
	page := begins(s.page(list, nil, http.StatusOK, "Rows 1 to 100 of 113", "$4.95 of $5.00", "Jan 17 to Feb 16, 2027"), "initech", "Inner &lt;Circle&gt;")
	begins(s.page(s.find(page, `href="([^"]*)" rel="next"`), nil, http.StatusOK, "Rows 101 to 113", "<b>$2.00</b>"), "Large 098")
	begins(s.page(list+"&by=used", nil, http.StatusOK), "initech", "Large 109", "Large 108")
	begins(s.page(list+"&by=left", nil, http.StatusOK), "Wallet", "initech")
	begins(s.page("/ui/customers", nil, http.StatusOK), "initech", "Large 109")
	s.page(list+"&by=size", nil, http.StatusBadRequest, "name, tier, used or left")
	for text, want := range map[string]int{"ARGE 10": 10, "eu": 2, "sk-pre": 1, "sk-": 0} {
		page := s.page("/ui/customers", url.Values{"value": {text}, "domain": {"shop"}, "list": {"name"}}, http.StatusOK)
		if got := len(listedNames(page)); got != want {
			t.Errorf("a search for %q finds %d customers, want %d", text, got, want)
		}
	}

	lowered := url.Values{"text": {strings.Replace(namedPlans, "5_000_000", "4_000_000", 1)}}
	editor := clock.visit("/ui/policies/shop/~edit", "", http.StatusOK)
	clock.visit("/ui/policies/shop/~edit", policyForm(editor, lowered), http.StatusOK, "more than $4.00 of budget in their present period: 1.")

	page = s.page("/ui/billing?domain=shop", nil, http.StatusOK, "Rows 1 to 100 of 112", "Total of plan/budget", "$1,104.96")
	second := s.find(page, `href="([^"]*)" rel="next"`)
	s.next(keysOK, "api_key=sk-0", "microusd=1000000")
	s.page(second, nil, http.StatusOK, "Rows 101 to 112", "$1,104.96", "The figures are those of")
	clock.skipTo("2027-01-20 12:10:00")
	s.page(second, nil, http.StatusOK, "Rows 101 to 112", "$1,105.96")

	for _, key := range []string{"sk-inn", "sk-pre"} {
		clock.visit("/v1/check", `{"domain":"shop","report":true,"attributes":{"api_key":"`+key+`","microusd":6000000}}`, http.StatusOK)
	}
	begins(s.page(list+"&by=used", nil, http.StatusOK, " of $5.00"), "Inner &lt;Circle&gt;")
	begins(s.page(list+"&by=left", nil, http.StatusOK, "owes $"), "Wallet")

	clock.visit("/v1/keys/forget", `{"attribute":"api_key","value":"sk-109"}`, http.StatusOK)
	if strings.Contains(s.page(second, nil, http.StatusOK, "Large 108"), "Large 109") {
		t.Error("a further page of the bill shows a customer who was forgotten")
	}
}

func TestSupportStaffRunASubscription(t *testing.T) { bubble.Run(t, testSupportStaffRunASubscription) }

func testSupportStaffRunASubscription(t *testing.T) {
	clock := newSeller(t, "2027-01-20")
	clock.cluster.Apply(clock.cluster.Nodes[0], namedPlans)
	s := keysSite{t, clock.cluster.Nodes[0]}
	const list, create = "/ui/customers/list?domain=shop", "what=new&id=sk-new&name=Umbrella&tier=pro"
	s.next(keysOK, "api_key=sk-new", "microusd=1000000")
	s.page(list, formOf(create+"&day=32"), http.StatusBadRequest, "from 1 to 31", `value="Umbrella"`, `value="sk-new"`)
	page := s.page(list, formOf(create+"&start=on"), http.StatusOK, "<h1>Umbrella</h1>", "Jan 20 to Feb 19, 2027", "$0.00 of $20.00")
	s.page(list, formOf(create), http.StatusBadRequest, "has a record already")
	s.page(list, formOf("what=new&id=sk-old&name=Old&day=9&zone=Asia/Tokyo"), http.StatusOK, "Jan 9 to Feb 8, 2027", "Asia/Tokyo")
	s.page(list, formOf("what=new&id=sk-typo&name=Typo&tier=Pro"), http.StatusOK, "was created", "the policies name prepaid, pro")
	s.page(list, formOf("what=new&id=sk-hook&name=Hook"), http.StatusOK, "Jan 1 to Jan 31, 2027")
	signUp := `{"domain":"shop","id":"sk-hook","tier":"pro","start":"2027-01-20T11:00:00Z"}`
	webhook := []*weirv1.RecordChange{{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(signUp)}}}
	answer, err := s.node.Admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: webhook})
	if err != nil || !slices.Contains(answer.GetChanges(), "+ tier: pro") {
		t.Errorf("the sign-up after the form gets %v, %v, want the tier pro", answer, err)
	}
	s.page("/ui/customers", url.Values{"value": {"mbrel"}, "domain": {"shop"}, "list": {"name"}}, http.StatusOK, `value="mbrel"`)
	change := s.find(page, `action="(/ui/customers/change[^"]*)"`)
	send := func(form string, texts ...string) {
		t.Helper()
		s.page(change, formOf(form), http.StatusOK, texts...)
		clock.agree()
	}

	const grant, withdrawal = "what=grant&limit=pro/budget&amount=1,000&id=pi_1", "what=withdraw&limit=pro/budget&amount=990&id=re_1"
	send(grant+"&ask=yes", "Give $1,000.00 of pro/budget to Umbrella?", "$0.00 of $20.00", `name="id" value="pi_1"`, "Amount in $")
	send(grant, "$0.00 of $1,020.00")
	send(withdrawal+"&ask=yes", "Withdraw $990.00 of pro/budget from Umbrella?", "$0.00 of $1,020.00")
	send(withdrawal, "$0.00 of $30.00", "−$990.00")
	send("what=month&day=25", "Jan 20 to Jan 24, 2027")
	send("what=cancel&then=block", "Undo the cancellation")
	send("what=uncancel", "- next_access: block", "- tier_until")
	send("what=block", "Lift the block")
	send("what=unblock", "- access: block", "Block now")
	send("what=cancel&then=block", "then blocked")
	s.next(keysOK, "api_key=sk-new", "microusd=3000000")
	s.page(list, nil, http.StatusOK, "$3.00 of $30.00", "until Jan 25, then blocked")
	clock.skipTo("2027-01-25")
	s.page(list, nil, http.StatusOK, `<span class="badge denied">blocked`)
	send("what=unblock", "$0.00 of $5.00")
	send("what=grant&limit=starter/budget&amount=7&id=pi_2&until=2028-01-01", "$0.00 of $12.00", "Take back a whole grant")
	send("what=ungrant&id=pi_2", "$0.00 of $5.00")
	s.next(keysOK, "api_key=sk-new", "microusd=1")
}

func TestManyCustomersAreRankedOnRequest(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		clock := newSeller(t, "2027-01-20")
		clock.cluster.Apply(clock.cluster.Nodes[0], namedPlans)
		s := keysSite{t, clock.cluster.Nodes[0]}
		in := namedClients()
		for i := range 5000 {
			record := fmt.Appendf(nil, `{"domain":"shop","id":"sk-%d"}`, i)
			in.Changes = append(in.Changes, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: record}})
		}
		if _, err := s.node.Admin.ChangeRecords(t.Context(), in); err != nil {
			t.Fatal(err)
		}
		s.next(keysOK, "api_key=sk-ini", "microusd=4950000")
		clock.skipTo("2027-01-22")
		page := s.page("/ui/customers", nil, http.StatusOK, "too many customers")
		s.page(s.find(page, `href="([^"]*)">Rank all`), nil, http.StatusOK, "initech", "$4.95 of $5.00")
	})
}
