package policy_test

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestCompile(t *testing.T) {
	docs := parseAll(t, doc("b", "name: x, fail_mode: open", "name: y, mode: off"), doc("a", "name: x, limits: [{name: l, algorithm: token_bucket, rate: 1/s}, {name: m, algorithm: concurrency, permits: 2}]"), doc("*", "name: x"))
	s, _, err := policy.Compile(nil, docs, 9, secret)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for i, p := range s.Policies {
		if p.Ordinal != i {
			t.Errorf("policy %d has the ordinal %d", i, p.Ordinal)
		}
		got = append(got, p.Domain+"/"+p.Name+"/"+p.Mode.String())
	}
	if want := "*/x/enforce a/x/enforce b/x/enforce b/y/off"; strings.Join(got, " ") != want || s.Version != 9 {
		t.Errorf("%v at version %d, want %s", got, s.Version, want)
	}
	rules := s.Policies[1].Limits
	if len(rules) != 2 || rules[0].Name != "l" || rules[1].Name != "m" || rules[0].Rule.Hash == rules[1].Rule.Hash {
		t.Errorf("limits %+v", rules)
	}
	if r := rules[1].Rule; r.Version != 7 || r.ColdStart != bucket.ColdFresh || r.FailMode != bucket.FailLocal || r.Limit.Count != 2 || s.Policies[2].Limits[0].Rule.FailMode != bucket.FailOpen {
		t.Errorf("rule %+v", r)
	}
	if _, _, err := policy.Compile(nil, append(docs, docs[0]), 9, secret); err == nil || !strings.Contains(err.Error(), `domain "b" is in test.yaml too`) {
		t.Errorf("one domain twice: %v", err)
	}
	empty, _, err := policy.Compile(nil, nil, 0, secret)
	if err != nil || chosen(empty, "shop") != "unknown" {
		t.Errorf("no documents: %v", err)
	}
}

func TestCompileFaultModes(t *testing.T) {
	type modes struct {
		partition bucket.PartitionMode
		fail      bucket.FailMode
		cold      bucket.ColdStart
	}
	for fields, want := range map[string]modes{
		"name: x":                                         {bucket.PartitionOpen, bucket.FailLocal, bucket.ColdFresh},
		"name: x, fail_mode: open":                        {bucket.PartitionOpen, bucket.FailOpen, bucket.ColdFresh},
		"name: x, fail_mode: closed":                      {bucket.PartitionBalanced, bucket.FailClosed, bucket.ColdFresh},
		"name: x, cold_start: half":                       {bucket.PartitionBalanced, bucket.FailLocal, bucket.ColdHalf},
		"name: x, partition_mode: balanced":               {bucket.PartitionBalanced, bucket.FailLocal, bucket.ColdFresh},
		"name: x, partition_mode: open, cold_start: half": {bucket.PartitionOpen, bucket.FailLocal, bucket.ColdHalf},
		"name: x, partition_mode: open":                   {bucket.PartitionOpen, bucket.FailLocal, bucket.ColdFresh},
		"name: x, partition_mode: strict":                 {bucket.PartitionStrict, bucket.FailClosed, bucket.ColdFresh},
	} {
		s, _, err := policy.Compile(nil, parseAll(t, doc("a", fields)), 9, secret)
		if err != nil {
			t.Fatal(err)
		}
		r := s.Policies[0].Limits[0].Rule
		if got := (modes{r.PartitionMode, r.FailMode, r.ColdStart}); got != want {
			t.Errorf("%s: %+v, want %+v", fields, got, want)
		}
	}
}

// TestCompileReuse changes one domain of three and wants the others taken over, with
// ordinals that fit.
func TestCompileReuse(t *testing.T) {
	docs := parseAll(t, doc("a", "name: x"), doc("b", "name: x"), doc("c", "name: x"))
	first, _, err := policy.Compile(nil, docs, 7, secret)
	if err != nil {
		t.Fatal(err)
	}
	changed := parseAll(t, doc("a", "name: w", "name: x"))[0]
	changed.Version = 8
	again := parseAll(t, doc("c", "name: x"))[0] // the same text and version, parsed anew
	second, _, err := policy.Compile(first, []*document.Document{changed, docs[1], again}, 8, secret)
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range second.Policies {
		if p.Ordinal != i {
			t.Errorf("policy %d has the ordinal %d", i, p.Ordinal)
		}
	}
	for i := range first.Policies {
		if first.Policies[i].Ordinal != i {
			t.Errorf("policy %d of the old snapshot has the ordinal %d now", i, first.Policies[i].Ordinal)
		}
	}
	rule := func(s *policy.Snapshot, i int) *bucket.Rule { return s.Policies[i].Limits[0].Rule }
	if rule(second, 2) != rule(first, 1) || rule(second, 3) != rule(first, 2) {
		t.Error("unchanged documents were compiled again")
	}
	if rule(second, 1) == rule(first, 0) || rule(second, 1).Version != 8 {
		t.Errorf("a changed document was taken over")
	}
	if got := chosen(second, "a"); got != "w x" {
		t.Errorf("%q", got)
	}
	other, _, err := policy.Compile(second, docs, 9, policy.Secret{99})
	if err != nil || rule(other, 1).Hash == rule(second, 2).Hash {
		t.Errorf("another secret took rules over: %v", err)
	}
	newer := *docs[1]
	newer.Version = 12
	third, _, err := policy.Compile(first, []*document.Document{&newer}, 12, secret)
	if err != nil || rule(third, 0).Version != 12 {
		t.Errorf("another version of a document was taken over: %v", err)
	}
}

func TestSnapshotHash(t *testing.T) {
	hash := func(texts ...string) string { return compile(t, texts...).Hash }
	a, b := doc("a", "name: x"), doc("b", "name: x")
	base := hash(a, b)
	if len(base) != 16 || hash(b, a) != base {
		t.Errorf("%q, in another order %q", base, hash(b, a))
	}
	for _, other := range []string{hash(a), hash(), hash(a, b+"# more\n"), hash(a, doc("c", "name: x"))} {
		if other == base {
			t.Errorf("other documents hash alike: %s", base)
		}
	}
}

func TestByName(t *testing.T) {
	s := compile(t, doc("shop", "name: a, match: {tier: gold}, key: [client]", "name: free, limits: unlimited", "name: s, mode: shadow", "name: o, mode: off, key: [client]"), doc("*", "name: cap, key: [domain]"))
	var c, by policy.Choice
	s.Choose(policy.Facts{}, "shop", attributes("client", "x", "tier", "gold"), &c)
	if err := s.ByName(policy.Facts{}, "shop", "a", attributes("client", "x"), &by); err != nil || len(by.Winners) != 1 || by.Winners[0].Policy != c.Winners[0].Policy || by.Winners[0].Hash != c.Winners[0].Hash {
		t.Errorf("%+v, %v, want %+v", by.Winners, err, c.Winners)
	}
	for _, name := range []string{"s", "o", "cap"} {
		if err := s.ByName(policy.Facts{}, "shop", name, attributes("client", "x"), &by); err != nil || len(by.Winners) != 1 || by.Winners[0].Policy.Name != name {
			t.Errorf("%s: %+v, %v", name, by.Winners, err)
		}
	}
	if err := s.ByName(policy.Facts{}, "bank", "cap", nil, &by); err != nil || by.Winners[0].Hash == c.Winners[len(c.Winners)-1].Hash {
		t.Errorf("a global policy of another domain: %v", err)
	}
	if err := s.ByName(policy.Facts{}, "shop", "b", nil, &by); !errtest.Contains(err, "no such policy") || len(by.Winners) > 0 {
		t.Errorf("unknown policy: %v", err)
	}
	if err := s.ByName(policy.Facts{}, "shop", "a", attributes("tier", "gold"), &by); !errtest.Contains(err, `"client"`) {
		t.Errorf("missing attribute: %v", err)
	}
	if err := s.ByName(policy.Facts{}, "shop", "free", nil, &by); err == nil || !strings.Contains(err.Error(), "no buckets") {
		t.Errorf("unlimited: %v", err)
	}
	if got := show(&by); got != "" {
		t.Errorf("a failed search left %q", got)
	}
}

// TestChoiceKeepsNothing uses one Choice for requests of several domains and snapshots,
// whose values lie in memory that is written over.
func TestChoiceKeepsNothing(t *testing.T) {
	one := compile(t, doc("shop", "name: a, match: {m: x}, key: [k]", "name: b, key: [j]"), doc("bank", "name: c, key: [k, m]"), doc("*", "name: g, key: [z]"))
	two := compile(t, doc("shop", "name: d, key: [j, m]"))
	var c policy.Choice
	for range 3 {
		for _, tt := range []struct {
			s      *policy.Snapshot
			domain string
			attrs  []policy.Attribute
			want   string
		}{
			{one, "shop", attributes("k", "1", "m", "x"), "a"},
			{one, "shop", attributes("m", "x", "k", "1"), "a"},
			{one, "shop", attributes("m", "x"), ""},
			{one, "shop", attributes("q", "1", "j", "2", "q2", "1", "z", "3"), "b */g"},
			{one, "bank", attributes("k", "1", "m", "x"), "c"},
			{one, "none", attributes("k", "1", "m", "x"), ""},
			{two, "shop", attributes("k", "1", "m", "x"), ""},
			{two, "shop", attributes("j", "1", "m", "x"), "d"},
			{two, "none", attributes("j", "1", "m", "x"), "unknown"},
			{one, "shop", nil, ""},
		} {
			tt.s.Choose(policy.Facts{}, tt.domain, tt.attrs, &c)
			if got := show(&c); got != tt.want {
				t.Errorf("%s %v: %q, want %q", tt.domain, tt.attrs, got, tt.want)
			}
		}
	}
}

func TestManyAttributes(t *testing.T) {
	var policies []string
	for i := range 200 {
		policies = append(policies, fmt.Sprintf("name: p%d, match: {a%d: x}, key: [b%d]", i, i, i))
	}
	s := compile(t, doc("shop", policies...))
	if got := chosen(s, "shop", "a150", "x", "b150", "1", "a3", "x", "b4", "1"); got != "p150" {
		t.Errorf("%q", got)
	}
}

func TestChooseConcurrently(t *testing.T) {
	s := compile(t, doc("shop", "name: a, key: [client]"))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			var c policy.Choice
			for range 1000 {
				s.Choose(policy.Facts{}, "shop", attributes("client", "x"), &c)
				if len(c.Winners) != 1 {
					t.Error("no winner")
				}
			}
		})
	}
	wg.Wait()
}

func TestExplain(t *testing.T) {
	s := compile(t, doc("shop",
		"name: all, group: g",
		"name: gold, group: g, match: {tier: gold}",
		"name: vip, group: g, priority: 5, key: [vip]",
		"name: next, group: g, mode: shadow, match: {tier: gold}",
		"name: old, group: g, mode: off",
		"name: other, group: h, match: {path: /v1/**}"), doc("*", "name: cap"))
	var got []string
	for _, c := range s.Explain(policy.Facts{}, "shop", attributes("tier", "gold", "path", "/v2")) {
		got = append(got, c.Domain+"/"+c.Group)
		for _, p := range c.Contenders {
			got = append(got, fmt.Sprintf("%s %v: %s", p.Policy.Name, p.Outcome, p.Why))
		}
	}
	want := []string{
		"shop/g",
		`vip no_match: key names "vip", which the request lacks`,
		`next shadow: would win if it were enforced`,
		`gold wins: the first of its group that matches`,
		`all loses: "gold" is more specific by attributes named: 1 against 0`,
		`old off: mode is off`,
		"shop/h",
		`other no_match: path is "/v2", which does not match /v1/**`,
		"*/cap",
		`cap wins: the first of its group that matches`,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
