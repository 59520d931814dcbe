package policy_test

import (
	"maps"
	"testing"

	"github.com/weir-io/weir/internal/policy"
)

// In v0.2.0, the names under agent. were ordinary attributes. Since v0.3.0, nodes derive three of them.
func TestOwnAgentAttributesCount(t *testing.T) {
	const onlyOwn = `key: [agent.class], when: 'attr["agent.class"] in ["gold", "free"]'` // as in docs/policies.md
	for _, tt := range []struct {
		policy, sent string
		applies      bool
	}{
		{`match: {agent.class: gold}`, "user_agent=curl/8 agent.class=gold", true},
		{`match: {agent.class: gold}`, "agent.class=gold", true},
		{`match: {agent.class: gold}`, "user_agent=curl/8", false},
		{`match: {agent.class: tool}`, "user_agent=curl/8 agent.class=gold", false},
		{`key: [agent.bot]`, "user_agent=curl/8 agent.bot=billing", true},
		{`when: 'attr["agent.verified"] == "no"'`, "user_agent=curl/8 agent.verified=no", true},

		{`match: {agent.class: bot}`, "user_agent=Googlebot/2.1", true},
		{`match: {agent.class: bot}`, "user_agent=Googlebot/2.1 agent.class=", true},
		{`match: {agent.class: bot}`, "user_agent=Googlebot/2.1 agent.bot=billing", true},
		{`match: {agent.class: none}`, "user=ann", true},
		{`key: [agent.class]`, "user_agent=curl/8", true},

		// A derived class is never absent, so these conditions ask whether the request has sent one.
		{`when: 'attr["agent.class"] == ""'`, "user_agent=curl/8", true},
		{`when: 'attr["agent.class"] == ""'`, "user_agent=curl/8 agent.class=gold", false},
		{`when: 'attr["agent.class"] in ["", "free"]'`, "user=ann", true},
		{`when: '!("agent.class" in attr) && attr.user == "ann"'`, "user=ann", true},
		{`when: '!("agent.class" in attr) && attr.user == "ann"'`, "user=bob", false},
		{`when: '!("agent.class" in attr) && int(attr.n) > 1'`, "n=2", true},
		{`when: 'size(attr["agent.class"]) == 0'`, "user=ann", true},
		// These conditions may be about the derived class, and see only that.
		{`when: '"agent.class" in attr'`, "user_agent=curl/8", true},
		{`when: 'attr["agent.class"] != "tool"'`, "user_agent=curl/8", false},
		{`when: 'attr["agent.class"] in ["", "bot"]'`, "user_agent=curl/8", false},
		{`when: '!attr["agent.class"].matches("^t")'`, "user_agent=curl/8", false},
		{`when: 'attr["agent.class"] != attr.claimed'`, "user_agent=curl/8 claimed=tool", false},

		{onlyOwn, "user_agent=curl/8 agent.class=gold", true},
		{onlyOwn, "user_agent=curl/8", false},
		{onlyOwn, "user=ann", false},
	} {
		var c policy.Choice
		compile(t, doc("shop", "name: p, "+tt.policy)).Choose(policy.Facts{}, "shop", sent(tt.sent), &c)
		if got := show(&c) == "p"; got != tt.applies || c.Overridden != "" {
			t.Errorf("{%s} applies to %s: %v with %q overridden, want %v and nothing overridden",
				tt.policy, tt.sent, got, c.Overridden, tt.applies)
		}
	}
}

func TestOwnAgentAttributesCountInLists(t *testing.T) {
	lists := known(t, `{"domain":"shop","name":"bad","attribute":"agent.bot","action":"block","entries":[{"value":"x"}]}`)
	s := compile(t, doc("shop", "name: p"))
	var c policy.Choice
	s.Choose(policy.Facts{Records: lists}, "shop", sent("user_agent=curl/8 agent.bot=x"), &c)
	if c.Access != policy.Block {
		t.Errorf("access is %v, want block", c.Access)
	}
}

func TestOwnAgentAttributesAreExplained(t *testing.T) {
	s := compile(t, doc("shop", `name: p, key: [agent.class, agent.bot]`))
	e := s.ExplainRequest(policy.Facts{}, "shop", sent("user_agent=Googlebot/2.1 agent.class=gold"), 1)
	if want := map[string]string{"agent.bot": "googlebot"}; !maps.Equal(e.Derived, want) || len(e.Ignored) > 0 {
		t.Errorf("derived %v and ignored %v, want %v and nothing", e.Derived, e.Ignored, want)
	}
	if len(e.Charges) != 1 || e.Charges[0].Key["agent.class"] != "gold" {
		t.Errorf("charges %+v, want one for the class gold", e.Charges)
	}
}
