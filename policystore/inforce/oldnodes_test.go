package inforce

import (
	"errors"
	"strings"
	"testing"

	"github.com/weir-io/weir/policy/document"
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
		if err := compileAlone(doc); (err != nil) != (tt.a == tt.b) {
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
