package cases_test

import (
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/cases"
	"github.com/weir-io/weir/internal/policy/document"
)

// The rows of one file are requests to one node, which has a source for a derived attribute or has none.
func TestRowsShareTheirSources(t *testing.T) {
	docs, err := document.ParseAll("d.yaml", []byte(`domain: d
policies:
  - {name: gold, match: {client.tier: gold}, key: [], limits: unlimited}
  - {name: near, match: {geo.country: DE}, key: [], limits: unlimited}
`))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	for other, want := range map[string]string{
		"domain: d":                     "{gold: gold, near: near}",
		"domain: e, client: {tier: a}":  "{gold: gold, near: near}",
		"domain: d, client: {tier: a}":  "{gold: gold, near: near}",
		"domain: d, geo: {country: FR}": "{gold: gold, near: none}",
	} {
		rows, err := cases.Parse("t.yaml", []byte("- {domain: d, attributes: {client.tier: gold, geo.country: DE}, want: "+want+"}\n"+
			"- {"+other+", attributes: {client_ip: 192.0.2.1}, reason: no_policy}\n"))
		if err != nil {
			t.Fatal(err)
		}
		if differs, err := rows[0].Run(snapshot, nil, noon); err != nil || len(differs) > 0 {
			t.Errorf("beside a row with %s: %v %q", other, err, differs)
		}
	}
}
