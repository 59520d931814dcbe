package policy_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/applied"
)

func ruleNamed(rules *applied.Rules, name string) *applied.Policy {
	if at := slices.IndexFunc(rules.Policies, func(p applied.Policy) bool { return p.Name == name }); at >= 0 {
		return &rules.Policies[at]
	}
	return nil
}

func describeAt(s *policy.Snapshot, f policy.Facts, request []policy.Attribute, tags ...uint64) *applied.Description {
	var choice policy.Choice
	s.Choose(f, "shop", request, &choice)
	return s.Describe(new(applied.Buffer), "shop", request, &choice, tags...)
}

func TestClientsAreToldNoCredentialAndNothingOfOtherDomains(t *testing.T) {
	s := compile(t,
		doc("shop", "name: a, key: [], match: {api_key: [hidden-1, hidden-2]}", "name: b, match: {licence: 'hidden-5678-*'}", "name: c, key: [], match: {api_key: 'h*'}"),
		doc("*", "name: staff, group: g, match: {user: hidden-3}, limits: unlimited", "name: all, group: g",
			"name: hidden-4, match: {domain: other}", "name: ours, match: {domain: shop}",
			`name: hidden-6, when: 'attr["domain"] == "other"'`, `name: some, match: {org: hidden-7}, when: 'attr["domain"] == "other" && attr["a"] != ""'`))
	f := policy.Facts{Secrets: credential.NewWords([]string{"licence"})}
	rules, description := s.Rules(f, "shop", 0), describeAt(s, f, attributes("api_key", "hidden-1", "licence", "hidden-5678-9"))
	if text, _ := json.Marshal([]any{rules, description}); strings.Contains(string(text), "hidden") || len(description.Policies) != 5 {
		t.Errorf("got %s", text)
	}
	for name, partial := range map[string]bool{"a": true, "b": true, "c": false, "staff": true, "all": false, "ours": false} {
		if p := ruleNamed(rules, name); p == nil || p.Partial != partial || p.Assume {
			t.Errorf("%s: got %+v, want partial to be %v", name, p, partial)
		}
	}
}

func TestWhatAnUnknownCallerIsAssumedToMeet(t *testing.T) {
	for fields, want := range map[string]bool{
		`when: 'attr["client"] != "staff"'`:                                   true,
		`when: '!inList("staff", attr["client"])'`:                            true,
		`when: 'attr["client"] != "staff"', fail_mode: closed`:                true,
		`key: [client.label.org]`:                                             true,
		`when: 'attr["client"] == "abuser"'`:                                  false,
		`when: 'attr["client.label.suspect"] != ""'`:                          false,
		`when: 'attr["client"] != "staff"', limits: [{rate: 0/s}]`:            false,
		`when: 'attr["client.tier"] != "pro"', fail_mode: closed`:             false,
		`when: 'attr["client"] != "staff"', match: {client_ip: 192.0.2.0/24}`: false,
		`key: [agent.bot]`: false,
	} {
		if p := compile(t, doc("shop", "name: a, "+fields)).Rules(policy.Facts{}, "shop", 0).Policies[0]; !p.Partial || p.Assume != want {
			t.Errorf("%s: partial is %v and assume %v, want true and %v", fields, p.Partial, p.Assume, want)
		}
	}
}

func TestWhichTierAnUnknownCallerGets(t *testing.T) {
	tier := func(name, limits string) string {
		return fmt.Sprintf("name: %s, group: g, match: {client.tier: %s}, key: [client], limits: %s", name, name, limits)
	}
	const usual = "name: usual, group: g, key: [client], limits: [{rate: 10/min}]"
	for _, c := range []struct {
		want     string
		policies []string
	}{
		{"pro", []string{usual, tier("pro", "[{rate: 100/min}, {rate: 100000/month}]"), tier("plus", "[{rate: 20/min}]")}},
		{"", []string{usual, tier("throttled", "[{rate: 1/min}]")}},
		{"", []string{usual, tier("staff", "unlimited")}},
		{"", []string{tier("throttled", "[{rate: 1/min}]")}},
		{"pro", []string{tier("free", "[{rate: 3/month}]"), tier("pro", "[{rate: 1000/month}]"), tier("staff", "unlimited")}},
		{"free", []string{tier("free", "[{rate: 3/month}]"), tier("pro", "[{rate: 1000/month}], fail_mode: closed")}},
	} {
		got, highest := "", uint32(0)
		for _, p := range compile(t, doc("shop", c.policies...)).Rules(policy.Facts{}, "shop", 0).Policies {
			if p.Preference > highest {
				got, highest = p.Name, p.Preference
			}
		}
		if got != c.want {
			t.Errorf("%q: got %q, want %q", c.policies, got, c.want)
		}
	}
}

func TestRulesHaveThePresentOrNextIntervalOfASchedule(t *testing.T) {
	s := compile(t, doc("shop", "name: a, schedule: {days: Mon-Fri, hours: '09:00-17:00', zone: UTC}"))
	at := func(day, hour int) time.Time { return time.Date(2027, time.January, day, hour, 0, 0, 0, time.UTC) } // the 8th is a Friday
	var tags []uint64
	for _, c := range []struct {
		now         time.Time
		from, until int64
	}{
		{at(8, 10), 0, at(8, 17).Unix()}, {at(8, 16), 0, at(8, 17).Unix()},
		{at(8, 17), at(11, 9).Unix(), at(11, 17).Unix()}, {at(11, 9), 0, at(11, 17).Unix()},
	} {
		rules := s.Rules(policy.Facts{Now: c.now.UnixNano()}, "shop", 0)
		if p := rules.Policies[0]; p.From != c.from || p.Until != c.until || p.Partial {
			t.Errorf("at %v: got %+v, want it from %d until %d", c.now, p.Scope, c.from, c.until)
		}
		tags = append(tags, rules.Tag)
	}
	if len(slices.Compact(tags)) != 3 {
		t.Errorf("the tags are %v, want one for each interval", tags)
	}
}

func TestTheTagNamesTheContent(t *testing.T) {
	tag := func(domain string, now time.Duration, docs ...string) uint64 {
		return compile(t, docs...).Rules(policy.Facts{Now: int64(now)}, domain, 0).Tag
	}
	text, global := doc("shop", "name: a, limits: [{rate: 9/month}]"), doc("*", "name: all")
	if tag("shop", 0, text) != tag("shop", 40*24*time.Hour, text+"# a comment\n", doc("other", "name: b")) {
		t.Error("a comment, another domain or another month changes the tag")
	}
	tags := []uint64{
		tag("shop", 0, text), tag("shop", 0, strings.Replace(text, "9/", "8/", 1)), tag("shop", 0, text, global),
		tag("shop", 0, global), tag("other", 0, global), tag("shop", 0),
	}
	if slices.Sort(tags); len(slices.Compact(slices.Clone(tags))) != len(tags) || tags[len(tags)-1] >= 1<<53 {
		t.Errorf("got %v, want different tags below 2^53", tags)
	}
}

func TestAVerdictDescribesOnlyWhatTheRulesLack(t *testing.T) {
	policies := []string{"name: health, group: g, match: {path: /health}, limits: unlimited"}
	for i := range policy.MaxRules {
		policies = append(policies, fmt.Sprintf("name: t%d, match: {tenant: t%d}, key: [tenant]", i, i))
	}
	s := compile(t, doc("shop", append(policies, "name: all, group: g")...), doc("*", "name: all, match: {path: /both}"))
	rules := s.Rules(policy.Facts{}, "shop", 0)
	if rules.Omitted != 2 || ruleNamed(rules, "all").Group != "shop/g" || !slices.Contains(rules.ReportBy, "tenant") {
		t.Errorf("%d policies are omitted, and reports differ by %q; want two tenants' and that attribute", rules.Omitted, rules.ReportBy)
	}
	if again := s.Rules(policy.Facts{}, "shop", rules.Tag); !again.Unchanged || again.Policies != nil {
		t.Errorf("with their tag, the rules are %+v", again)
	}
	last := fmt.Sprint("t", policy.MaxRules-1)
	for _, c := range []struct {
		request []policy.Attribute
		tag     uint64
		want    string
	}{
		{attributes("tenant", "t1"), rules.Tag, ""},
		{attributes("tenant", "t1"), rules.Tag + 1, "shop/t1 shop/g "},
		{attributes("tenant", last), rules.Tag, "shop/" + last + " "},
		{attributes("path", "/health"), rules.Tag, "shop/g "},
		{attributes("path", "/both"), rules.Tag, "*/all "},
	} {
		d, got := describeAt(s, policy.Facts{}, c.request, 5, c.tag), ""
		for i := 0; d != nil && i < len(d.Policies); i++ {
			got += d.Policies[i].Group + " "
		}
		if got != c.want || (d == nil) != (c.want == "") || (d != nil && d.Rules != rules.Tag) {
			t.Errorf("%v: got %q in %+v, want %q", c.request, got, d, c.want)
		}
	}
}

func TestAKeyWithTemplatesIsNotDescribedAsExact(t *testing.T) {
	s := compile(t, doc("shop", "name: a, key: [{path: template}]")+"templates: {path: ['/a/{id}']}\n")
	if p := describeAt(s, policy.Facts{}, attributes("path", "/a/1")).Policies[0]; !p.Partial || !slices.Equal(p.DependsOn, []string{"path"}) {
		t.Errorf("got %+v, want it partial by the path", p.Scope)
	}
}

// Protobuf and JSON cannot carry such an expression.
func TestAPatternThatIsNotUTF8StaysAtTheNode(t *testing.T) {
	docs := parseAll(t, doc("shop", "name: a, match: {user: a}"))
	docs[0].Policies[0].Match[0].Plain[0] = "\xff"
	s, _, err := policy.Compile(nil, docs, 7, secret)
	if err != nil {
		t.Fatal(err)
	}
	described := describeAt(s, policy.Facts{}, attributes("user", "\xff")).Policies
	for _, p := range slices.Concat(described, s.Rules(policy.Facts{}, "shop", 0).Policies) {
		if !p.Partial || len(p.Match) > 0 || len(described) != 1 {
			t.Errorf("got %+v, want it partial", p.Scope)
		}
	}
}
