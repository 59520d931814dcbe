package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestShortFormsMeanTheLongOnes(t *testing.T) {
	limit := func(fields string) string { return "- {name: a, key: [], limits: [{" + fields + "}]}\n" }
	const exempt = "- name: a\n  key: []\n  limits: unlimited\n"
	const hourly = "[{algorithm: sliding_log, rate: 1/h}]"
	for _, tt := range []struct{ short, long string }{
		{limit("rate: 10/m"), limit("algorithm: sliding_window, rate: 10/m")},
		{limit("rate: 10/day"), limit("algorithm: sliding_window, rate: 10/day")},
		{limit("rate: 10/s, burst: 20"), limit("algorithm: token_bucket, rate: 10/s, burst: 20")},
		{limit("rate: 10/Month, zone: Europe/Berlin"), limit("algorithm: fixed_window, rate: 10/month, zone: Europe/Berlin")},
		{limit("rate: 10/year"), limit("algorithm: fixed_window, rate: 10/year")},
		{limit("rate: prepaid"), limit("algorithm: fixed_window, rate: prepaid")},
		{limit("algorithm: fixed_window, rate: 10/min"), limit("algorithm: fixed_window, rate: 10/m")},
		{limit("algorithm: sliding_log, rate: 10/1hr30Min"), limit("algorithm: sliding_log, rate: 10/1h30m")},
		{limit("algorithm: concurrency, permits: 1, ttl: 5sec"), limit("algorithm: concurrency, permits: 1, ttl: 5s")},
		{exempt + "  when: >-\n    attr['a'] == 'x' &&\n    attr['b'] == 'y'\n", exempt + "  when: attr['a'] == 'x' && attr['b'] == 'y'\n"},
		{exempt + "  when: int(attr['a']) >\n    5\n", exempt + "  when: int(attr['a']) > 5\n"},
		{
			"- {name: a, key: [], priority: &p 3, limits: &usual " + hourly + "}\n- {name: b, key: [], priority: *p, limits: *usual}\n",
			"- {name: a, key: [], priority: 3, limits: " + hourly + "}\n- {name: b, key: [], priority: 3, limits: " + hourly + "}\n",
		},
		{"- &a\n  name: a\n  key: []\n  limits: unlimited\n- <<: *a\n  name: b\n", exempt + "- {name: b, key: [], limits: unlimited}\n"},
	} {
		short, err := document.Parse("a.yaml", []byte("domain: d\npolicies:\n"+tt.short))
		if err != nil {
			t.Errorf("%s: %v", tt.short, err)
			continue
		}
		long, err := document.Parse("a.yaml", []byte("domain: d\npolicies:\n"+tt.long))
		if err != nil {
			t.Fatal(err)
		}
		if plan := document.Diff(long, short); len(plan) > 0 {
			t.Errorf("%s differs from its long form: %+v", tt.short, plan)
		}
	}
}

func TestMistakesWithAliases(t *testing.T) {
	const first = "domain: d\npolicies:\n- name: a\n  key: &key [user]\n  limits: &usual\n  - rate: 1/s\n"
	bomb := "  labels:\n    l0: &l0 [x, x]\n"
	deep := bomb
	for i := 1; i < 30; i++ {
		bomb += fmt.Sprintf("    l%d: &l%d [%s]\n", i, i, strings.Repeat(fmt.Sprintf("*l%d, ", i-1), 9))
		deep += fmt.Sprintf("    l%d: &l%d [*l%d]\n", i, i, i-1)
	}
	large := "  match: {a: &large " + strings.Repeat("x", 60_000) + "}\n" + strings.Repeat("- [*large]\n", 80)
	for _, tt := range []struct{ name, more, want string }{
		{"a wrong value", "- name: b\n  key: *usual\n  limits: unlimited\n", "a.yaml:8:8: policies[1].key[0]"},
		{"the other line", "- name: b\n  key: *usual\n  limits: unlimited\n", "(the alias repeats this from line 6)"},
		{"no anchor", "- {name: b, key: *keys}\n", "a.yaml:7:18: this alias has no anchor before it"},
		{"a later anchor", "- {name: b, key: *t}\ntemplates: {path: &t [/a]}\n", "a.yaml:7:18: this alias has no anchor before it"},
		{"a cycle", "- &b {name: b, key: *b}\n", "a.yaml:7:21: this alias is inside the value that it names"},
		{"a merged list", "- {<<: *key}\n", "a.yaml:7:4: a merge key needs a mapping"},
		{"two merge keys", "- {<<: {a: b}, <<: {c: d}}\n", "a mapping has one merge key"},
		{"a list as a name", "- *key : x\n", "cannot be a name"},
		{"a bomb", bomb, "a.yaml:13:14: too large with its aliases written out"},
		{"a large document", large, "a.yaml:76:4: too large with its aliases written out"},
		{"a deep value", deep, "more than 12 lists and mappings in each other"},
		{"a field of another algorithm", "    zone: UTC\n", "the algorithm defaults to sliding_window, which has no zone: write algorithm: fixed_window"},
	} {
		if _, err := document.Parse("a.yaml", []byte(first+tt.more)); !errtest.Contains(err, tt.want) {
			t.Errorf("%s: got %.600v, want %s", tt.name, err, tt.want)
		}
	}
}

func TestAliasesOfManyDocumentsAreBounded(t *testing.T) {
	var b strings.Builder
	for d := range 6 {
		fmt.Fprintf(&b, "---\ndomain: d%d\npolicies:\n- &a {name: a, key: [], limits: unlimited, match: {a: [", d)
		for v := range 60 {
			fmt.Fprintf(&b, "%s%d, ", strings.Repeat("x", 900), v)
		}
		b.WriteString("]}}\n")
		for p := range 70 {
			fmt.Fprintf(&b, "- {<<: *a, name: p%d}\n", p)
		}
	}
	docs, err := document.ParseAll("a.yaml", []byte(b.String()))
	if len(docs) != 4 || !errtest.Contains(err, "add more than 16 MiB") {
		t.Errorf("got %d documents and %.300v, want 4 and a refusal", len(docs), err)
	}
}
