package document

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/bucket"
)

func documentWith(t *testing.T, policies string) *Document {
	t.Helper()
	doc, err := Parse("d.yaml", []byte("domain: d\npolicies: ["+policies+"]"))
	if err != nil {
		t.Fatalf("%s: %v", policies, err)
	}
	return doc
}

func policyWith(head, limits string) string {
	return "{" + head + ", key: [user], limits: [" + limits + "]}"
}

func TestKeepBuckets(t *testing.T) {
	const day, second = "{rate: 9/day}", "{rate: 5/s}"
	plan := func(limits string) string { return policyWith("name: plan", limits) }
	for _, tt := range []struct {
		name     string
		versions []string
		want     string // the buckets of the last version's limits, in order
	}{
		{"a limit comes first", []string{plan(day), plan(second + "," + day)}, "plan/1|2 plan/1"},
		{"and stays there", []string{plan(day), plan(second + "," + day), plan(second + ", {rate: 70/month}")}, "plan/1|2 plan/1"},
		{"the first limit goes", []string{plan(second + "," + day), plan(day)}, "plan/2"},
		{"and another comes last", []string{plan(second + "," + day), plan(day), plan(day + ", {rate: 7/h}")}, "plan/2 plan/2|2"},
		{"a limit gets a name", []string{plan(day), plan("{name: daily, rate: 9/day}")}, "plan/1"},
		{
			"named limits are doubled",
			[]string{plan("{name: a, rate: 1/day}, {name: b, rate: 2/day}"), plan("{name: a, rate: 2/day}, {name: b, rate: 4/day}")}, "plan/a plan/b",
		},
		{"a rename", []string{plan(day), policyWith("name: gold", second+","+day)}, "plan/1|2 plan/1"},
		{"the old name returns", []string{plan(day), policyWith("name: gold", day), policyWith("name: gold", day) + "," + plan(day)}, "plan/1 plan|2/1"},
		{"the old id is written later", []string{plan(day), policyWith("name: gold", day), policyWith("name: gold, id: plan", day)}, "plan/1"},
		{"a new id is written", []string{plan(day), policyWith("name: gold, id: gold-2", day)}, "gold-2/1"},
		{"a meter is added later", []string{plan(day), policyWith("name: gold", day), policyWith("name: gold, meter: true", day)}, "plan/1"},
		{"a metered policy", []string{policyWith("name: plan, meter: true", day), policyWith("name: gold, meter: true", day)}, "gold/1"},
		{"a policy becomes global", []string{plan(day), policyWith("name: gold", day), policyWith("name: gold, global: true", day)}, "gold/1"},
	} {
		var old *Document
		for _, policies := range tt.versions {
			doc := documentWith(t, policies)
			doc.KeepBuckets(old, nil, true)
			births := NextBirths(old, doc, bucket.Additive, 7)
			old = documentWith(t, policies) // as a node reads it from the log
			old.LimitBirths = births
			old.RestoreBuckets(births)
		}
		var got []string
		for _, p := range old.Policies {
			for _, l := range p.Limits {
				got = append(got, p.BucketID()+"/"+l.BucketName())
			}
		}
		if strings.Join(got, " ") != tt.want || old.Births()[0][0] != 7 {
			t.Errorf("%s: the buckets are %q, born %v; want %q, born at 7", tt.name, got, old.Births(), tt.want)
		}
	}
}

func TestThePlanNamesEveryLossOfCounts(t *testing.T) {
	const day = "{rate: 9/day}"
	a, b := policyWith("name: a", day), policyWith("name: b", day)
	for _, tt := range []struct{ name, before, after, want string }{
		{"a merge", a + "," + b, b, `the counts of limit "1" do not move to the policy b`},
		{"a rename with another key", a, "{name: b, key: [{user: lower}], limits: [" + day + "]}", `the counts of limit "1" do not move to the policy b`},
		{"a copy replaces it", a, policyWith("name: a, mode: off", day) + "," + b, `the counts of limit "1" do not move to the policy b`},
		{
			"a limit of a metered policy comes first", policyWith("name: a, meter: true", day), policyWith("name: a, meter: true", "{rate: 5/s},"+day),
			`no limit was named "2"`,
		},
		{"a rename", a, b, ""},
		{"a limit comes first", a, policyWith("name: a", "{rate: 5/s},"+day), ""},
		{"one of two is turned off", a + "," + b, policyWith("name: a, mode: off", day) + "," + b, ""},
		{"an unrelated policy goes", a + ", {name: b, key: [ip], limits: [" + day + "]}", a, ""},
	} {
		old, doc := documentWith(t, tt.before), documentWith(t, tt.after)
		doc.KeepBuckets(old, nil, true)
		got := ""
		for _, e := range Diff(old, doc) {
			got += e.FreshKeys
		}
		if got != tt.want {
			t.Errorf("%s: keys start fresh: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestSplitGroups(t *testing.T) {
	const day = "{rate: 9/day}"
	pro := "," + policyWith("name: pro, group: free, match: {plan: pro}", "{rate: 99/day}")
	old := documentWith(t, policyWith("name: free", day)+pro)
	for after, splits := range map[string]bool{
		policyWith("name: basic", day) + pro:                                      true,
		policyWith("name: basic, id: free", day) + pro:                            true,
		policyWith("name: basic, group: free", day) + pro:                         false,
		policyWith("name: basic", day) + strings.Replace(pro, "free", "basic", 1): false,
		policyWith("name: basic", day):                                            false,
		policyWith("name: free", "{rate: 5/s},"+day) + pro:                        false,
	} {
		if got := strings.Join(SplitGroups(old, documentWith(t, after)), ""); strings.Contains(got, "write group: free on it") != splits {
			t.Errorf("%s: got %q, want a split: %t", after, got, splits)
		}
	}
}
