package policy_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
)

// germany places 192.0.2.1, and no other address.
type germany struct{}

func (germany) Find(ip netip.Addr, p *policy.Place) {
	if ip == netip.MustParseAddr("192.0.2.1") {
		p.Country = "DE"
	}
}

func sent(pairs string) []policy.Attribute {
	var all []policy.Attribute
	for pair := range strings.FieldsSeq(pairs) {
		name, value, _ := strings.Cut(pair, "=")
		all = append(all, policy.Attribute{Key: name, Value: value})
	}
	return all
}

func TestDerivedAttributes(t *testing.T) {
	s := compile(t, doc("shop",
		`name: id, match: {client.id: "7"}, key: [client.app]`,
		`name: region, when: 'attr["geo.region"] == "north"'`,
		`name: gold, match: {client.tier: gold}`,
		`name: team, key: [client.label.team]`,
		`name: french, when: 'attr["geo.country"] == "FR"'`,
		`name: german, match: {geo.country: DE}`))
	const acme = `{"domain":"shop","id":"acme","tier":"gold"}`
	clients := known(t, acme)
	others := known(t, `{"domain":"blog","id":"acme","tier":"gold"}`,
		`{"domain":"shop","name":"bad","attribute":"client.id","action":"block","entries":[{"value":"666"}]}`)
	for _, tt := range []struct {
		name             string
		facts            policy.Facts
		sent             string
		want, overridden string
	}{
		{"other names", policy.Facts{}, "client.id=7 client.app=a geo.region=north", "id region", ""},
		{"other names beside sources", policy.Facts{Records: clients, Geography: germany{}},
			"client.id=7 client.app=a geo.region=north", "id region", ""},
		{"no sources", policy.Facts{}, "client.tier=gold client.label.team=red geo.country=FR", "gold team french", ""},
		{"no clients in this domain", policy.Facts{Records: others}, "client=acme client.tier=gold", "gold", ""},
		{"a list of another name", policy.Facts{Records: others}, "client.id=666 client.tier=gold", "", ""},
		{"a record", policy.Facts{Records: clients}, "client=acme client.tier=free", "gold", "client.tier"},
		{"a record without the label", policy.Facts{Records: clients}, "client=acme client.label.team=a", "gold team", ""},
		{"a record that agrees", policy.Facts{Records: clients}, "client=acme client.tier=gold", "gold", ""},
		{"an unknown client", policy.Facts{Records: clients}, "client=bob client.tier=gold", "gold", ""},
		{"no client", policy.Facts{Records: clients}, "client.tier=gold geo.country=FR", "gold french", ""},
		{"a place", policy.Facts{Geography: germany{}}, "client_ip=192.0.2.1 geo.country=FR client.tier=gold", "gold german", "geo.country"},
		{"an unknown place", policy.Facts{Geography: germany{}}, "client_ip=192.0.2.2 geo.country=FR", "", "geo.country"},
		{"no address", policy.Facts{Geography: germany{}}, "geo.country=DE", "", "geo.country"},
	} {
		var c policy.Choice
		attributes := sent(tt.sent)
		s.Choose(tt.facts, "shop", attributes, &c)
		if got := show(&c); got != tt.want || c.Overridden != tt.overridden {
			t.Errorf("%s: %s meets %q with %q overridden, want %q and %q", tt.name, tt.sent, got, c.Overridden, tt.want, tt.overridden)
		}
		if n := testing.AllocsPerRun(10, func() { s.Choose(tt.facts, "shop", attributes, &c) }); n > 0 {
			t.Errorf("%s: %v allocations", tt.name, n)
		}
	}
}

func TestDerivedAttributesAreExplained(t *testing.T) {
	s := compile(t, doc("shop", `name: gold, match: {client.tier: gold, geo.country: DE}`))
	facts := policy.Facts{Geography: germany{}}
	e := s.ExplainRequest(facts, "shop", sent("client_ip=192.0.2.1 client.tier=gold geo.country=FR"), 1)
	if len(e.Charges) != 1 || len(e.Derived) != 1 || e.Derived["geo.country"] != "DE" || !slices.Equal(e.Ignored, []string{"geo.country"}) {
		t.Errorf("%d charges, derived %v, ignored %v; want 1, and geo.country alone in both", len(e.Charges), e.Derived, e.Ignored)
	}
}

// A request's own value may count by its hash. Its ends must not get round a source.
func TestEndsOfDerivedAttributes(t *testing.T) {
	s := compile(t, doc("shop", `name: gold, match: {client.tier: "gold*"}`))
	long := "gold" + strings.Repeat("x", 3000)
	name, ends, _ := httpattr.Ends("client.tier", long)
	attributes := attributes("client", "acme", "client.tier", httpattr.Value(long), name, ends)
	for want, table := range map[string]*records.Table{"gold": nil, "": known(t, `{"domain":"shop","id":"acme","tier":"free"}`)} {
		var c policy.Choice
		if s.Choose(policy.Facts{Records: table}, "shop", attributes, &c); show(&c) != want {
			t.Errorf("records %v: %q, want %q", table != nil, show(&c), want)
		}
	}
}
