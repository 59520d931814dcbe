package document_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

func TestDiff(t *testing.T) {
	tests := []struct {
		name     string
		old, new []string // nil = no document
		want     []document.PlanEntry
	}{
		{"nothing", []string{"name: a"}, []string{"name: a"}, nil},
		{"new document", nil, []string{"name: a"}, []document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Add}}},
		{"gone document", []string{"name: a"}, nil, []document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Remove}}},
		{"numbers", []string{"name: a, limits: [{name: pace, algorithm: token_bucket, rate: 100/s}]"}, []string{"name: a, limits: [{name: pace, algorithm: token_bucket, rate: 200/s}]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"limits[pace].rate: 100/s -> 200/s", "limits[pace].burst: 100 -> 200"}}}},
		{"algorithm", []string{"name: a, limits: [{algorithm: token_bucket, rate: 1/s}]"}, []string{"name: a, limits: [{algorithm: leaky_bucket, rate: 1/s, max_wait: 5s}]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"limits[1].algorithm: token_bucket -> leaky_bucket", "limits[1].max_wait: none -> 5s"}}}},
		{"zone and permits", []string{"name: a, limits: [{algorithm: fixed_window, rate: 1/day}, {algorithm: concurrency, permits: 1}]"}, []string{"name: a, limits: [{algorithm: fixed_window, rate: 1/day, zone: Europe/Berlin}, {algorithm: concurrency, permits: 2}]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"limits[1].zone: UTC -> Europe/Berlin", "limits[2].permits: 1 -> 2"}}}},
		{"match and behaviour", []string{"name: a, match: {m: x, n: y}, priority: 1"}, []string{"name: a, match: {m: [x, z], o: w}, mode: shadow, fail_mode: open, group: g"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"match.m: x -> [x, z]", "match.n: y -> none", "match.o: none -> w",
				"group: a -> g", "priority: 1 -> 0", "mode: enforce -> shadow", "fail_mode: local -> open"}}}},
		{"a list is no text", []string{`name: a, match: {m: "[x, y]", n: ["x, y"], o: none}`}, []string{`name: a, match: {m: [x, y], n: [x, y]}`},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{`match.m: "[x, y]" -> [x, y]`, `match.n: ["x, y"] -> [x, y]`, `match.o: "none" -> none`}}}},
		{"key", []string{"name: a, key: [x]"}, []string{"name: a, key: [x, y]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"key: [x] -> [x, y]"}, FreshKeys: "the key's attributes change"}}},
		{"schedule and condition", []string{"name: a, schedule: {days: Mon-Fri, hours: '22:00-06:00'}"}, []string{`name: a, schedule: {days: [Sat, Sun], dates: [12-24..12-26], zone: Europe/Berlin}, when: 'attr["a"] == "1"'`},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{`when: none -> attr["a"] == "1"`,
				"schedule: days Mon-Fri hours 22:00-06:00 zone UTC -> days Sat-Sun dates 12-24..12-26 zone Europe/Berlin"}}}},
		{"labels", []string{"name: a, labels: {owner: growth, ticket: A-1}"}, []string{"name: a, labels: {owner: sales, tier: x}"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"labels.owner: growth -> sales", "labels.ticket: A-1 -> none", "labels.tier: none -> x"}}}},
		{"spelling of the key", []string{"name: a, key: [user]"}, []string{"name: a, key: [{user: [trim, lower]}]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"key: [user] -> [{user: [trim, lower]}]"}, FreshKeys: "the normalisation of the key's values changes"}}},
		{"id", []string{"name: a"}, []string{"name: a, id: b"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"id: a -> b"}, FreshKeys: "the id changes"}}},
		{"limit renamed", []string{"name: a, limits: [{name: x, algorithm: token_bucket, rate: 1/s}]"}, []string{"name: a, limits: [{name: y, algorithm: token_bucket, rate: 1/s}]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"limits[y]: none -> token_bucket rate 1/s burst 1", "limits[x]: token_bucket rate 1/s burst 1 -> none"}, FreshKeys: `no limit was named "y"`}}},
		{"limit added", []string{"name: a, limits: [{name: x, algorithm: token_bucket, rate: 1/s}]"}, []string{"name: a, limits: [{name: x, algorithm: token_bucket, rate: 1/s}, {name: y, algorithm: sliding_log, rate: 1/s}]"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"limits[y]: none -> sliding_log rate 1/s"}}}},
		{"unlimited", []string{"name: a"}, []string{"name: a, limits: unlimited"},
			[]document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"limits: [1] -> unlimited"}}}},
		{"renamed with its id", []string{"name: a", "name: b"}, []string{"name: c, id: a", "name: b"},
			[]document.PlanEntry{{Domain: "shop", Policy: "c", Action: document.Change, Changes: []string{"name: a -> c", "group: a -> c"}}}},
		{"renamed without its id", []string{"name: a"}, []string{"name: c"},
			[]document.PlanEntry{{Domain: "shop", Policy: "c", Action: document.Add, FreshKeys: `if it is "a" renamed, write "id: a" and the counts stay`}, {Domain: "shop", Policy: "a", Action: document.Remove}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			parsed := func(policies []string) *document.Document {
				if policies == nil {
					return nil
				}
				return parse(t, doc("shop", policies...))
			}
			if got := document.Diff(parsed(tt.old), parsed(tt.new)); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("%+v, want\n%+v", got, tt.want)
			}
		})
	}
}

// Other templates change what stands for a value, and so whose bucket it is.
func TestDiffOfTemplates(t *testing.T) {
	with := func(templates string) *document.Document {
		return parse(t, "domain: shop\ntemplates: {path: ["+templates+"]}\npolicies:\n  - {name: a, key: [{path: template}], limits: [{algorithm: token_bucket, rate: 1/s}]}\n")
	}
	want := []document.PlanEntry{{Domain: "shop", Policy: "a", Action: document.Change, Changes: []string{"templates.path: changed"}, FreshKeys: "other templates may stand for values of path"}}
	if got := document.Diff(with(`"/a/{id}"`), with(`"/a/{id}", "/b"`)); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want\n%+v", got, want)
	}
	if got := document.Diff(with(`"/a/{id}"`), with(`"/a/{id}"`)); len(got) > 0 {
		t.Errorf("%+v, want nothing", got)
	}
}

// The cost of a plan is linear in the length of its documents, even if every policy has a new name.
func TestDiffOfManyIsLinear(t *testing.T) {
	named := func(prefix string, n int) *document.Document {
		var all []string
		for i := range n {
			all = append(all, fmt.Sprintf("name: %s%d, match: {m: [x%d, y]}", prefix, i, i))
		}
		return parse(t, doc("shop", all...))
	}
	allocs := func(n int) float64 {
		old, new := named("old", n), named("new", n)
		plan := document.Diff(old, new)
		if len(plan) != 2*n || !strings.Contains(plan[n-1].FreshKeys, fmt.Sprintf(`"old%d" renamed`, n-1)) {
			t.Fatalf("%d policies: %d changes, the last new one %+v", n, len(plan), plan[n-1])
		}
		return testing.AllocsPerRun(3, func() { document.Diff(old, new) })
	}
	if few, many := allocs(100), allocs(400); many > 6*few {
		t.Errorf("%v allocations for 100 policies, %v for 400", few, many)
	}
}
