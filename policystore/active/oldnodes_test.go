package active

import (
	"errors"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestTiesAtOldNodes(t *testing.T) {
	const limits = "key: [], limits: [{algorithm: fixed_window, rate: 1/s}]}\n"
	for _, tt := range []struct {
		a, b    string
		refused bool
	}{
		{`"https://*.example.com/*"`, `"https://*.example.org/*"`, true},
		{`["https://*.example.com/*", a]`, `["https://*.example.org/*", b]`, true},
		{`"https://*.example.com/*"`, `"https://*.example.test/*"`, false}, // the longer one wins
		{`"https://example.com/*"`, `"https://example.org/*"`, false},
		{`"https://*.example.com/*"`, `"https://*.example.com/*"`, false}, // compiling reports this tie
	} {
		doc, err := parseChange("web.yaml", []byte("domain: web\npolicies:\n"+
			"  - {name: a, group: g, match: {referer: "+tt.a+"}, "+limits+
			"  - {name: b, group: g, match: {referer: "+tt.b+"}, "+limits))
		if err != nil {
			t.Fatal(err)
		}
		for _, protocol := range []uint32{3, 4} {
			cp := &Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}
			err := cp.checkOldNodes(doc)
			problems, _ := errors.AsType[document.Problems](err) // callers show only these
			if want := tt.refused && protocol == 3; (err != nil) != want || want && !strings.Contains(problems.Error(), "v0.2.0") {
				t.Errorf("%s and %s at protocol %d: %v", tt.a, tt.b, protocol, err)
			}
		}
		if err := compileAlone(doc); !errtest.ContainsIf(tt.a == tt.b, err, "ties with policy") {
			t.Errorf("%s and %s: %v", tt.a, tt.b, err)
		}
	}
}

func TestListsOfAgentsAtOldNodes(t *testing.T) {
	for _, tt := range []struct {
		attribute string
		protocol  uint32
		refused   bool
	}{{"agent.class", 3, true}, {"agent.class", 4, false}, {"user_agent", 3, false}} {
		list := `{"domain":"web","name":"l","attribute":"` + tt.attribute + `","action":"block","entries":[{"value":"tool"}]}`
		change := &state.Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: []byte(list)}}}}
		cp := &Compiler{cfg: Config{Protocol: func() uint32 { return tt.protocol }}}
		err := cp.DryRun(&Set{}, state.New(), change).Err()
		if got := err != nil && strings.Contains(err.Error(), "v0.2.0"); got != tt.refused {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestPlansWaitForOldNodes(t *testing.T) {
	const limits = "key: [client], limits: [{name: l, algorithm: fixed_window, rate: "
	policies := func(text string) *document.Document {
		doc, err := document.Parse("", []byte("domain: web\npolicies: ["+text+"]"))
		if err != nil {
			t.Fatal(err)
		}
		return doc
	}
	snapshot, _, err := policy.Compile(nil, []*document.Document{policies("{name: p, " + limits + "1/month}]}")}, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	for _, protocol := range []uint32{5, 6} {
		cp := &Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}
		waits := func(what string, err error, isNew bool) {
			if got := err != nil && strings.Contains(err.Error(), "finish the upgrade first"); got != (isNew && protocol == 5) {
				t.Errorf("%s at protocol %d: %v", what, protocol, err)
			}
		}
		waits("a balance", cp.checkOldNodes(policies("{name: p, "+limits+"prepaid}]}")), true)
		waits("a shared id", cp.checkOldNodes(policies("{name: p, "+limits+"1/day}]}, {name: q, id: p, group: p, "+limits+"2/day}]}")), true)
		for fields, isNew := range map[string]bool{
			`"id":"a","tier":"t"`: false, `"id":"#0123456789ab"`: true, `"id":"a","month":{"day":2}`: true,
			`"id":"a","grants":{"g":{"limit":"p/l","amount":1}}`:                                 true,
			`"id":"a","overrides":{"p":{"l":{"rate":"2/month","until":"2200-01-01T00:00:00Z"}}}`: true,
		} {
			text := []byte(`{"domain":"web",` + fields + "}")
			for _, one := range []*weirv1.RecordChange{
				{What: &weirv1.RecordChange_Client{Client: text}}, {What: &weirv1.RecordChange_ClientFields{ClientFields: text}},
			} {
				change := &state.Change{Records: []*weirv1.RecordChange{one}}
				change.Time = 1.8e18
				waits(fields, cp.DryRun(&Set{Snapshot: snapshot}, state.New(), change).Err(), isNew)
				if !isNew && string(change.Records[0].GetClient()) != string(text) {
					t.Errorf("the log gets %s, which an old node may not read, for %s", change.Records[0], text)
				}
			}
		}
	}
}

func TestBorrowWaitsForOldNodes(t *testing.T) {
	doc, err := document.Parse("", []byte(`domain: web
policies:
  - {name: tenant, key: [tenant], limits: [{algorithm: token_bucket, rate: 5/s, borrow: service}]}
  - {name: service, key: [], limits: [{algorithm: token_bucket, rate: 20/s}]}
`))
	if err != nil {
		t.Fatal(err)
	}
	for protocol, refused := range map[uint32]bool{6: true, 7: true, 8: false} {
		err := (&Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}).checkOldNodes(doc)
		if got := err != nil && strings.Contains(err.Error(), "finish the upgrade first"); got != refused {
			t.Errorf("protocol %d: %v", protocol, err)
		}
	}
}

func TestNFKCWaitsForTheUpgrade(t *testing.T) {
	doc, err := document.Parse("a.yaml", []byte("domain: a\npolicies: [{name: p, key: [{user: [trim, nfkc]}], limits: unlimited}]"))
	if err != nil {
		t.Fatal(err)
	}
	for protocol, refused := range map[uint32]bool{8: true, 9: false} {
		err := (&Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}).checkOldNodes(doc)
		if got := err != nil && strings.Contains(err.Error(), "finish the upgrade first"); got != refused {
			t.Errorf("protocol %d: %v", protocol, err)
		}
	}
}

func TestRoutesWaitForTheUpgrade(t *testing.T) {
	doc, err := document.Parse("a.yaml", []byte("domain: a\npolicies: [{name: p, routes: [/a], key: [], limits: unlimited}]"))
	if err != nil {
		t.Fatal(err)
	}
	for protocol, refused := range map[uint32]bool{10: true, 11: false} {
		err := (&Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}).checkOldNodes(doc)
		if got := err != nil && strings.Contains(err.Error(), "finish the upgrade first"); got != refused {
			t.Errorf("protocol %d: %v", protocol, err)
		}
	}
}

func TestShortFormsWaitForTheUpgrade(t *testing.T) {
	doc, err := document.Parse("a.yaml", []byte("domain: a\npolicies: [{name: p, key: [], limits: [{rate: 5/min}]}]"))
	if err != nil {
		t.Fatal(err)
	}
	for protocol, refused := range map[uint32]bool{11: true, 12: false} {
		err := (&Compiler{cfg: Config{Protocol: func() uint32 { return protocol }}}).checkOldNodes(doc)
		if got := err != nil && strings.Contains(err.Error(), "finish the upgrade first"); got != refused {
			t.Errorf("protocol %d: %v", protocol, err)
		}
	}
}
