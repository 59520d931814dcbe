package policy_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
)

// known makes a table of clients and lists, which are told apart by their fields.
func known(t testing.TB, texts ...string) *records.Table {
	t.Helper()
	e := (*records.Table)(nil).Edit()
	for _, text := range texts {
		if strings.Contains(text, `"entries"`) {
			l, err := records.ParseList([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			e.PutList(l)
			continue
		}
		c, err := records.ParseClient([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		e.PutClient(c)
	}
	return e.Table()
}

func TestAClientWithARecordIsKnownIfItCannotInventKeys(t *testing.T) {
	for _, tt := range []struct {
		fields, client string
		want           bool
	}{
		{`key: [client]`, "acme", true},
		{`key: [client]`, "stranger", false},
		{`key: [client, model]`, "acme", false},
		{`key: [client, model], match: {model: small}`, "acme", true},
		{`key: [client, model], match: {model: [small, large]}`, "acme", true},
		{`key: [client, model], match: {model: [small, large]}`, "stranger", false},
		{`key: [client, model], match: {model: [small, "large-*"]}`, "acme", false},
		{`key: [client, model], match: {model: "*"}`, "acme", false},
		{`key: [client, model, user], match: {model: small}`, "acme", false},
		{`key: [client, client.tier]`, "acme", true},
	} {
		s := compile(t, "domain: shop\npolicies: [{name: p, meter: true, "+tt.fields+
			", limits: [{algorithm: fixed_window, rate: 100/month}]}]")
		facts := at(t, "2026-12-23T11:00:00Z")
		facts.Records = known(t, `{"domain":"shop","id":"acme","tier":"gold"}`)
		var c policy.Choice
		s.Choose(facts, "shop", attributes("client", tt.client, "model", "small", "user", "u"), &c)
		if got := c.Winners[0].Limits[0].Rule.Terms.Known; got != tt.want {
			t.Errorf("%s, client %s: known = %t, want %t", tt.fields, tt.client, got, tt.want)
		}
	}
}

func TestRecords(t *testing.T) {
	s := compile(t, doc("shop",
		`name: gold, group: g, key: [client], match: {client.tier: gold}`,
		`name: red, group: g, key: [client], match: {client.label.team: red}, when: 'attr["client.tier"] == ""'`,
		`name: all, group: g, key: [client]`,
		`name: office, match: {client_ip: {list: offices}}`,
		`name: human, when: '"user_agent" in attr && !inList("bots", attr["user_agent"])'`))
	table := known(t,
		`{"domain":"shop","id":"acme","tier":"gold"}`, `{"domain":"shop","id":"red","labels":{"team":"red"}}`,
		`{"domain":"shop","id":"eve","access":"block"}`, `{"domain":"shop","id":"vip","access":"allow","access_until":"2026-12-23T12:00:00Z"}`,
		`{"domain":"shop","name":"offices","attribute":"client_ip","entries":[{"value":"10.0.0.0/8"}]}`,
		`{"domain":"*","name":"bots","attribute":"user_agent","entries":[{"value":"curl"}]}`,
		`{"domain":"*","name":"bad","attribute":"client_ip","action":"block","entries":[{"value":"192.0.2.1"}]}`)
	for _, tt := range []struct {
		at, pairs, want, by string
	}{
		{"2026-12-23T11:00:00Z", "client=acme", "gold", ""},
		{"2026-12-23T11:00:00Z", "client=red", "red", ""},
		{"2026-12-23T11:00:00Z", "client=bob", "all", ""},
		{"2026-12-23T11:00:00Z", "client=bob client.tier=gold client.label.team=red", "gold", ""},
		{"2026-12-23T11:00:00Z", "client=red client.label.team=blue", "red", ""}, // the record overrides the request
		{"2026-12-23T11:00:00Z", "client_ip=10.1.1.1 user_agent=firefox", "office human", ""},
		{"2026-12-23T11:00:00Z", "client_ip=11.1.1.1 user_agent=curl", "", ""},
		{"2026-12-23T11:00:00Z", "client=eve", "", "client"},
		{"2026-12-23T11:00:00Z", "client=acme client_ip=192.0.2.1", "", "list:bad"},
		{"2026-12-23T11:59:59Z", "client=vip", "", "client"},
		{"2026-12-23T12:00:00Z", "client=vip", "all", ""},
	} {
		facts := at(t, tt.at)
		facts.Records = table
		var pairs []string
		for p := range strings.FieldsSeq(tt.pairs) {
			k, v, _ := strings.Cut(p, "=")
			pairs = append(pairs, k, v)
		}
		var c policy.Choice
		s.Choose(facts, "shop", attributes(pairs...), &c)
		if got := show(&c); got != tt.want || c.By != tt.by || (c.Access != policy.NoAccess) != (tt.by != "") {
			t.Errorf("%s %s: %q, access %d by %q, want %q by %q", tt.at, tt.pairs, got, c.Access, c.By, tt.want, tt.by)
		}
	}
}

func TestClientLimits(t *testing.T) {
	s := compile(t, "domain: shop\npolicies:\n"+
		"  - {name: pace, key: [client], limits: [{name: rate, algorithm: token_bucket, rate: 10/s}, {name: day, algorithm: fixed_window, rate: 100/day, zone: Europe/Berlin, anchor: {hour: '03:00'}, cost: {attribute: tokens}}]}\n"+
		"  - {name: shared, key: [], limits: [{name: rate, algorithm: token_bucket, rate: 10/s}]}\n")
	table := known(t, `{"domain":"shop","id":"acme","limits":{"pace":{"rate":{"rate":"500/s"},"day":{"rate":"7/day"}},"gone":{"x":{"rate":"1/s"}}}}`)
	var c, other policy.Choice
	s.Choose(policy.Facts{Records: table}, "shop", attributes("client", "acme"), &c)
	s.Choose(policy.Facts{Records: table}, "shop", attributes("client", "bob"), &other)
	mine, theirs := c.Winners[0].Limits, other.Winners[0].Limits
	if l := mine[0].Rule.Limit; l.Count != 500 || l.Burst != 500 || theirs[0].Rule.Limit.Count != 10 {
		t.Errorf("%+v, the default follows the rate", l)
	}
	if l, d := mine[1], theirs[1]; l.Rule.Limit.Count != 7 || l.Rule.Limit.Anchor != d.Rule.Limit.Anchor || l.Rule.Limit.Zone.String() != "Europe/Berlin" || l.Cost != d.Cost || l.Rule.Hash != d.Rule.Hash {
		t.Errorf("%+v, want all but the rate of %+v", l, d)
	}
	if n := testing.AllocsPerRun(100, func() { s.Choose(policy.Facts{Records: table}, "shop", attributes("client", "acme"), &c) }); n > 1 { // the attributes
		t.Errorf("%v allocations", n)
	}
	for _, tt := range []struct {
		limits policy.ClientLimits
		want   string
	}{
		{policy.ClientLimits{"pace": {"rate": {"rate": "500/s", "burst": "900"}}}, ""},
		{policy.ClientLimits{"gone": {"rate": {"rate": "500/s"}}}, "limits.gone: domain shop has no policy of that name"},
		{policy.ClientLimits{"pace": {"rat": {"rate": "500/s"}}}, "limits.pace.rat.name: the policy has no limit of that name"},
		{policy.ClientLimits{"shared": {"rate": {"rate": "500/s"}}}, `the policy's key lacks "client"`},
		{policy.ClientLimits{"pace": {"rate": {"algorithm": "sliding_log"}}}, `"algorithm" cannot be changed for one client`},
		{policy.ClientLimits{"pace": {"rate": {"rate": "0.5/s"}}}, "limits.pace.rate.rate:"},
		{policy.ClientLimits{"pace": {"rate": {"rate": "5/s, burst: 9"}}}, "limits.pace.rate.rate:"},
		{policy.ClientLimits{"pace": {"rate": {"permits": "5"}}}, "token_bucket has no permits"},
	} {
		if err := s.CheckLimits("shop", tt.limits); (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %q", tt.limits, err, tt.want)
		}
	}
}
