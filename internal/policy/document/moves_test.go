package document

import (
	"strings"
	"testing"
)

func TestMoves(t *testing.T) {
	plan := func(limits string) string { return "{name: plan, key: [user], limits: [" + limits + "]}" }
	for _, tt := range []struct {
		name, before, after string
		want                string // the moves; "!" marks one that crosses another limit
	}{
		{"other numbers", plan("{rate: 20/s}, {rate: 20/day}"), plan("{rate: 30/s}, {rate: 10/day}"), ""},
		{"another period", plan("{rate: 20/s}"), plan("{rate: 20/min}"), ""},
		{"a limit at the end", plan("{rate: 20/day}"), plan("{rate: 20/day}, {rate: 20/s}"), ""},
		{"the last limit goes", plan("{rate: 20/s}, {rate: 20/day}"), plan("{rate: 20/s}"), ""},
		{"the remedy", plan("{rate: 20/day}"), plan(`{name: pace, rate: 20/s}, {name: "1", rate: 20/day}`), ""},
		{"named limits swap places", plan("{name: a, rate: 1/s}, {name: b, rate: 9/day}"), plan("{name: b, rate: 9/day}, {name: a, rate: 1/s}"), ""},
		{"named limits are doubled", plan("{name: a, rate: 1/day}, {name: b, rate: 2/day}"), plan("{name: a, rate: 2/day}, {name: b, rate: 4/day}"), ""},
		{"a second policy is added", plan("{rate: 20/day}"), plan("{rate: 20/day}") + ", {name: gold, key: [user], limits: [{rate: 90/day}]}", ""},
		{"a shadow's key", "{name: p, mode: shadow, key: [a], limits: [{rate: 9/day}]}", "{name: p, key: [b], limits: [{rate: 9/day}]}", ""},
		{
			"another key", plan("{rate: 20/day}"), "{name: plan, key: [{user: lower}], limits: [{rate: 20/day}]}",
			"plan/1 (20/day): its key is [{user: [lower]}] now, so it starts again: to keep its counts, write key: [user]",
		},
		{
			"global", plan("{rate: 20/month}"), "{name: plan, global: true, key: [user], limits: [{rate: 20/month}]}",
			"plan/1 (20/month): global changes, so it starts again: to keep its counts, write global: false",
		},
		{
			"the name goes to another limit", plan("{name: a, rate: 9/day}"), plan("{name: a, rate: 1/s}, {name: b, rate: 9/day}"),
			`!plan/a (9/day): it is named "b" now, so it starts again, and 1/s would get its own: to keep its counts, ` +
				`write name: "a" on it, and give the other limits names of their own`,
		},
		{
			"the name goes to another policy", plan("{rate: 9/day}"), plan("{rate: 1/s}") + ", {name: gold, key: [user], limits: [{rate: 9/day}]}",
			`plan/1 (9/day): it is in the policy gold now, so it starts again: to keep its counts, leave it in the policy plan with name: "1"`,
		},
		{"a rename with the old id", plan("{rate: 20/day}"), "{name: gold, id: plan, key: [user], limits: [{rate: 20/day}]}", ""},
		{"another policy with another key", plan("{rate: 20/day}"), "{name: gold, key: [team], limits: [{rate: 20/day}]}", ""},
		{"two limits are doubled", plan("{rate: 100/min, burst: 300}, {rate: 200/min}"), plan("{rate: 200/min, burst: 600}, {rate: 400/min}"), ""},
		{"a shadow is replaced", "{name: p, mode: shadow, key: [user], limits: [{rate: 9/day}]}", "{name: q, mode: shadow, key: [user], limits: [{rate: 5/day}]}", ""},
		{
			"two policies are renamed",
			"{name: free, key: [user], limits: [{rate: 1/day}]}, {name: pro, key: [user], limits: [{rate: 90/day}]}",
			"{name: gold, key: [user], limits: [{rate: 90/day}]}, {name: basic, key: [user], limits: [{rate: 2/day}]}",
			`free/1 (1/day): it has the id "basic" now, so it starts again: to keep its counts, write id: free on the policy basic` + "\n" +
				`pro/1 (90/day): it has the id "gold" now, so it starts again: to keep its counts, write id: pro on the policy gold`,
		},
		{
			"the first limit goes", plan("{rate: 20/s}, {rate: 20/day}"), plan("{rate: 20/day}"),
			`!plan/2 (20/day): it is named "1" now, so it would get the counts of 20/s: to keep its counts, write name: "2" on it`,
		},
		{
			"a limit comes first, and the other is raised", plan("{rate: 1000/month}"), plan("{rate: 100/s}, {rate: 2000/month}"),
			`!plan/1 (1000/month): it is named "2" now, so it starts again, and 100/s would get its own: to keep its counts, put the new limit last`,
		},
		{
			"a limit of the same period comes first", plan("{rate: 10/h}"), plan("{rate: 99/h}, {rate: 10/h}"),
			`!plan/1 (10/h): it is named "2" now, so it starts again, and 99/h would get its own: to keep its counts, put the new limit last`,
		},
		{
			"a limit gets a name", plan("{rate: 20/day}"), plan("{name: daily, rate: 20/day}"),
			`plan/1 (20/day): it is named "daily" now, so it starts again: to keep its counts, write name: "1" on it`,
		},
		{
			"a policy is renamed", plan("{rate: 20/day}"), "{name: gold, key: [user], limits: [{rate: 50/24h}]}",
			`plan/1 (20/day): it has the id "gold" now, so it starts again: to keep its counts, write id: plan on the policy gold`,
		},
	} {
		var docs [2]*Document
		for i, policy := range []string{tt.before, tt.after} {
			var err error
			if docs[i], err = Parse("d.yaml", []byte("domain: d\npolicies: ["+policy+"]")); err != nil {
				t.Fatalf("%s: %v", tt.name, err)
			}
		}
		var got []string
		for _, m := range Moves(docs[0], docs[1]) {
			if m.KeepsCounts {
				continue
			}
			got = append(got, map[bool]string{true: "!"}[m.Crosses]+m.String())
		}
		if strings.Join(got, "\n") != tt.want {
			t.Errorf("%s:\ngot  %q\nwant %q", tt.name, got, tt.want)
		}
	}
}
