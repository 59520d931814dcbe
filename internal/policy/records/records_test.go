package records_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/test/errtest"
)

// noon is the time of the tests, in nanoseconds.
var noon = time.Date(2026, 12, 23, 12, 0, 0, 0, time.UTC).UnixNano()

// values are a request's attributes.
type values map[string]string

func (v values) Value(attribute string) string { return v[attribute] }

func client(t testing.TB, text string) *records.Client {
	t.Helper()
	c, err := records.ParseClient([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return c
}

func list(t testing.TB, text string) *records.List {
	t.Helper()
	l, err := records.ParseList([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return l
}

func table(t testing.TB, lists ...string) *records.Table {
	t.Helper()
	e := (*records.Table)(nil).Edit()
	for _, text := range lists {
		e.PutList(list(t, text))
	}
	return e.Table()
}

func TestInList(t *testing.T) {
	tab := table(t,
		`{"domain":"shop","name":"offices","attribute":"client_ip","entries":[{"value":"10.0.0.0/8"},{"value":"10.1.0.0/16","except":true},{"value":"10.1.2.3"},
			{"value":"10.9.0.0/16","except":true,"until":"2026-12-23T11:00:00Z"},{"value":"2001:db8::/32"}]}`,
		`{"domain":"shop","name":"bots","attribute":"user_agent","entries":[{"value":"curl/8"},{"value":"wget","until":"2026-12-23T12:00:00Z"},{"value":"new","until":"2026-12-23T12:00:01Z"}]}`,
		`{"domain":"*","name":"bots","attribute":"user_agent","entries":[{"value":"everywhere"}]}`)
	for _, tt := range []struct {
		domain, list, value string
		want                bool
	}{
		{"shop", "offices", "10.2.0.1", true},
		{"shop", "offices", "10.1.0.1", false},
		{"shop", "offices", "10.1.2.3", true}, // the longest prefix decides
		{"shop", "offices", "::ffff:10.2.0.1", true},
		{"shop", "offices", "10.9.0.1", true}, // the exception has ended
		{"shop", "offices", "2001:db8::1", true},
		{"shop", "offices", "192.0.2.1", false},
		{"shop", "offices", "nonsense", false},
		{"shop", "bots", "curl/8", true},
		{"shop", "bots", "wget", false},
		{"shop", "bots", "new", true},
		{"shop", "bots", "everywhere", false}, // the domain's own list comes first
		{"bank", "bots", "everywhere", true},
		{"bank", "offices", "10.2.0.1", false},
	} {
		if got := tab.InList(tt.domain, tt.list, tt.value, noon); got != tt.want {
			t.Errorf("%s in %s/%s: %v, want %v", tt.value, tt.domain, tt.list, got, tt.want)
		}
	}
	if (*records.Table)(nil).InList("shop", "bots", "curl/8", noon) {
		t.Error("a nil table has a list")
	}
}

func access(t *records.Table, domain string, v values) (policy.Access, string) {
	if l := t.ListAccess(domain, v, noon); l != nil {
		return l.Access, l.By
	}
	return policy.NoAccess, ""
}

func TestListAccess(t *testing.T) {
	tab := table(t,
		`{"domain":"shop","name":"friends","attribute":"client","action":"allow","entries":[{"value":"ann"},{"value":"eve"}]}`,
		`{"domain":"shop","name":"bad","attribute":"client_ip","action":"block","entries":[{"value":"192.0.2.0/24"}]}`,
		`{"domain":"*","name":"enemies","attribute":"client","action":"block","entries":[{"value":"eve"}]}`,
		`{"domain":"*","name":"countries","attribute":"geo.country","action":"block","entries":[{"value":"XX"}]}`,
		`{"domain":"bank","name":"enemies","attribute":"client","entries":[]}`)
	for _, tt := range []struct {
		domain string
		values values
		want   policy.Access
		by     string
	}{
		{"shop", values{"client": "ann"}, policy.Allow, "list:friends"},
		{"shop", values{"client": "ann", "client_ip": "192.0.2.7"}, policy.Block, "list:bad"},
		{"shop", values{"client": "eve"}, policy.Block, "list:enemies"}, // block comes before allow
		{"shop", values{"client": "bob"}, policy.NoAccess, ""},
		{"bank", values{"client": "eve"}, policy.NoAccess, ""}, // has a list of that name itself
		{"bank", values{"client": "eve", "geo.country": "XX"}, policy.Block, "list:countries"},
	} {
		if got, by := access(tab, tt.domain, tt.values); got != tt.want || by != tt.by {
			t.Errorf("%s %v: %v by %q, want %v by %q", tt.domain, tt.values, got, by, tt.want, tt.by)
		}
	}
	e := tab.Edit()
	if !e.RemoveList("shop", "bad") || e.RemoveList("shop", "bad") {
		t.Error("a list was not removed once")
	}
	e.PutList(list(t, `{"domain":"*","name":"enemies","attribute":"client","entries":[{"value":"eve"}]}`))
	next := e.Table()
	if got, _ := access(next, "shop", values{"client": "eve", "client_ip": "192.0.2.7"}); got != policy.Allow {
		t.Errorf("after the edit: %v", got)
	}
	if got, _ := access(tab, "shop", values{"client": "eve"}); got != policy.Block {
		t.Errorf("the table before the edit changed: %v", got)
	}
}

func TestEditsOfEntries(t *testing.T) {
	tab := table(t, `{"domain":"shop","name":"l","attribute":"client_ip","entries":[{"value":"10.0.0.0/8"}]}`)
	e := tab.Edit()
	if err := e.AddEntries("shop", "l", []records.Entry{{Value: "10.1.0.0/16", Except: true}, {Value: "192.0.2.1"}}); err != nil {
		t.Fatal(err)
	}
	if n := e.RemoveEntries("shop", "l", []string{"::ffff:192.0.2.1", "192.0.2.2"}); n != 1 {
		t.Errorf("%d entries removed, want 1", n)
	}
	next := e.Table()
	for ip, want := range map[string][2]bool{"10.1.0.1": {true, false}, "10.2.0.1": {true, true}, "192.0.2.1": {false, false}} {
		if got := [2]bool{tab.InList("shop", "l", ip, noon), next.InList("shop", "l", ip, noon)}; got != want {
			t.Errorf("%s before and after: %v, want %v", ip, got, want)
		}
	}
	var values []string
	for _, e := range next.GetList("shop", "l").Entries {
		values = append(values, e.Value)
	}
	if !slices.Equal(values, []string{"10.0.0.0/8", "10.1.0.0/16"}) {
		t.Errorf("%v", values)
	}
	if err := next.Edit().AddEntries("shop", "l", []records.Entry{{Value: "10.1.2.3/16"}}); err == nil || !strings.Contains(err.Error(), "write 10.1.0.0/16") {
		t.Errorf("%v", err)
	}
	if err := next.Edit().AddEntries("shop", "m", nil); !errtest.Contains(err, "has no list") {
		t.Errorf("a list that is not there takes entries, or the error is wrong: %v", err)
	}
}

func TestClients(t *testing.T) {
	e := (*records.Table)(nil).Edit()
	for _, id := range []string{"c", "a", "b"} {
		e.PutClient(client(t, fmt.Sprintf(`{"domain":"shop","id":%q,"tier":"gold","expires":"2026-12-23T12:00:00Z"}`, id)))
	}
	e.PutClient(client(t, `{"domain":"bank","id":"a"}`))
	tab := e.Table()
	if tab.Client("shop", "a", noon-1) == nil || tab.Client("shop", "a", noon) != nil || tab.Client("bank", "b", noon) != nil || tab.Client("bank", "a", noon) == nil {
		t.Error("a client is found after its end, or not before")
	}
	var ids []string
	for c := range tab.Clients("shop") {
		ids = append(ids, c.ID)
	}
	if !slices.Equal(ids, []string{"a", "b", "c"}) {
		t.Errorf("%v", ids)
	}
	e = tab.Edit()
	if !e.RemoveClient("shop", "a") || e.RemoveClient("shop", "a") {
		t.Error("a client was not removed once")
	}
	if n, _ := e.Table().Counts(); n != 3 || tab.GetClient("shop", "a") == nil {
		t.Errorf("%d clients after the edit", n)
	}
}

func TestStoredSpellings(t *testing.T) {
	const text = `{"Domain":"shop","id":"a","note":"\ud800","grants":{"g":{"limit":"a/b","amount":1,"Amount":2}}}`
	c, err := records.ParseClient([]byte(text))
	if err != nil || c.Domain != "shop" || c.Note != "\ufffd" || c.Grants["g"].Amount != 2 {
		t.Errorf("%s: got %+v, %v", text, c, err)
	}
}

func TestRefused(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{``, "it is empty"},
		{`{"domain":"shop","id":"a","teir":"gold"}`, `unknown field "teir"`},
		{`{"domain":"shop","id":"a","access":"block","Access":"allow"}`, `"Access" is given twice`},
		{`{"domain":"shop","id":"a","labels":{"x":"1","X":"2","y":"3","y":"4"}}`, `labels: "y" is given twice`},
		{`{"domain":"shop","id":"a","grants":{"g":{"amount":1,"amount":2}}}`, `grants.g: "amount" is given twice`},
		{`{"domain":"shop","id":"a"}{}`, "there is more behind the object"},
		{`{"domain":"shop","id":1}`, "id: a JSON number does not belong here"},
		{`{"domain":"shop"}`, "id: has 0 bytes"},
		{`{"domain":"*","id":"a"}`, "is not a domain"},
		{`{"domain":"shop","id":"a","access":"deny"}`, `access: unknown word "deny": take one of none, allow, block`},
		{`{"domain":"shop","id":"a","access_until":"2027-01-01T00:00:00Z"}`, "there is no access that could end"},
		{`{"domain":"shop","id":"a","expires":"0001-01-01T00:00:00Z"}`, "expires: the year is not in"},
		{`{"domain":"shop","id":"a","expires":"tomorrow"}`, "tomorrow"},
		{`{"domain":"shop","id":"a","labels":{"x y":"z"}}`, "labels.x y"},
		{`{"domain":"shop","id":"a","limits":{"gold":{"pace":{}}}}`, "limits.gold.pace: changes nothing"},
		{`{"domain":"shop","id":"a","limits":{"gold":{"pace":{"rate":["1/s"]}}}}`, "neither a string nor a number"},
		{"{\"domain\":\"shop\",\"id\":\"\xff\"}", "not UTF-8"},
	} {
		if _, err := records.ParseClient([]byte(tt.text)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.text, err, tt.want)
		}
	}
	for _, tt := range []struct{ text, want string }{
		{`{"domain":"shop","name":"l","entries":[]}`, "attribute:"},
		{`{"domain":"shop","name":"l","attribute":"client_ip","entries":[{"value":"10.0.0.0/33"}]}`, "entries[0].value:"},
		{`{"domain":"shop","name":"l","attribute":"a","entries":[{"value":"x"},{"value":"x"}]}`, "entries[1].value: repeated"},
		{`{"domain":"shop","name":"l","attribute":"a","entries":[{"value":""}]}`, "entries[0].value: has 0 bytes"},
		{`{"domain":"shop","name":"l","attribute":"a","action":"limit","entries":[]}`, "action: unknown word"},
	} {
		if _, err := records.ParseList([]byte(tt.text)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.text, err, tt.want)
		}
	}
}

// many returns a table of n clients in 100 domains, and their ids.
func many(tb testing.TB, n int) *records.Table {
	e := (*records.Table)(nil).Edit()
	for i := range n {
		e.PutClient(client(tb, fmt.Sprintf(`{"domain":"d%d","id":"client-%d","tier":"gold"}`, i%100, i)))
	}
	return e.Table()
}

func BenchmarkClient(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			tab := many(b, n)
			domains, ids := make([]string, n), make([]string, n)
			for i := range n {
				domains[i], ids[i] = fmt.Sprintf("d%d", i%100), fmt.Sprintf("client-%d", i)
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				at := i * 7919 % n
				if tab.Client(domains[at], ids[at], noon) == nil {
					b.Fatal("no record")
				}
			}
		})
	}
}

func BenchmarkPutClient(b *testing.B) {
	tab := many(b, 100_000)
	c := client(b, `{"domain":"d1","id":"new"}`)
	b.ReportAllocs()
	for b.Loop() {
		e := tab.Edit()
		e.PutClient(c)
		if e.Table() == tab {
			b.Fatal("nothing changed")
		}
	}
}
