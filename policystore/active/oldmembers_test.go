package active

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/state"
)

func TestNewerYAMLWaitsForTheUpgrade(t *testing.T) {
	const head = "domain: shop\npolicies:\n- {name: a, key: [], limits: [{rate: 1/s}], match: {tier: free"
	const plain, wrapped = head + " plan}}\n", head + "\n    plan}}\n"
	const policy = "domain: shop\npolicies:\n- {name: a, key: [], limits: [{rate: 1/s}], "
	const bySegment = "domain: shop\npolicies:\n- {name: a, routes: ['/u/{id}'], key: [route.id], limits: [{rate: 1/s}]}\n"
	for _, tt := range []struct {
		name, stored, text string
		protocol           uint32
		refused            bool
	}{
		{"a new form, mixed", "", wrapped, format.StandardYAML - 1, true},
		{"an old form, mixed", "", plain, format.StandardYAML - 1, false},
		{"a new form, upgraded", "", wrapped, format.StandardYAML, false},
		{"a parameter of a route, mixed", "", policy + "routes: ['/u/{id}']}\n", format.StandardYAML - 1, true},
		{"a parameter of a path, mixed", "", policy + "match: {path: '/u/:id'}}\n", format.StandardYAML - 1, true},
		{"a method, mixed", "", policy + "match: {method: post}}\n", format.StandardYAML - 1, true},
		{"a host, mixed", "", policy + "match: {host: A.example}}\n", format.StandardYAML - 1, true},
		{"a star, mixed", "", policy + "routes: ['post /u/*']}\n", format.StandardYAML - 1, false},
		{"a parameter, upgraded", "", policy + "routes: ['/u/{id}']}\n", format.StandardYAML, false},
		{"a segment in a key, mixed", "", bySegment, format.StandardYAML - 1, true},
		{"a segment in a key, upgraded", "", bySegment, format.StandardYAML, false},
		{"the stored text, mixed", wrapped, wrapped, format.StandardYAML - 1, false},
	} {
		cp, set := founded(t, Config{Protocol: func() uint32 { return tt.protocol }})
		docs := []state.Document{{File: "a.yaml", Text: tt.text}}
		errs := map[string]error{}
		if tt.stored == "" {
			emergency, err := StartEmergency("e", time.Hour, docs, nil)
			if err != nil {
				t.Fatal(err)
			}
			errs["emergency"] = cp.DryRun(set, set.State, &emergency).Err()
		} else {
			stored, err := document.Parse("a.yaml", []byte(tt.stored))
			if err != nil {
				t.Fatal(err)
			}
			set.Docs = []*document.Document{stored}
		}
		_, _, errs["plan"] = cp.Plan(set, set.State, state.Change{Documents: docs})
		errs["dry run"] = cp.DryRun(set, set.State, &state.Change{Documents: docs}).Err()
		for step, err := range errs {
			if !errtest.ContainsIf(tt.refused, err, "a.yaml:3:") || IsUpgradePending(err) != tt.refused {
				t.Errorf("%s: %s: got %v, want refused = %v", tt.name, step, err, tt.refused)
			}
		}
	}
}

func TestAChangeWithAUselessExemptionIsRefused(t *testing.T) {
	const text = "domain: shop\npolicies:\n- {name: a, key: [], limits: [{rate: 1/s}]}\n- {name: b, routes: [/b], key: [], limits: unlimited}\n"
	cp, set := founded(t, Config{})
	err := cp.DryRun(set, set.State, &state.Change{Documents: []state.Document{{File: "a.yaml", Text: text}}}).Err()
	if !errtest.Contains(err, "exempts nothing") {
		t.Errorf("got %v, want a refusal", err)
	}
}
