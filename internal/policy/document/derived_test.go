package document_test

import (
	"strings"
	"testing"
)

func TestOrdinaryNamesBesideDerivedOnes(t *testing.T) {
	for policy, want := range map[string]string{
		"match: {client.teir: gold}":              `requests must send "client.teir": weir derives only client.tier and`,
		"key: [geo.city], match: {geo.city: '*'}": `requests must send "geo.city": weir derives only geo.country,`,
		`when: 'attr["client.id"] == "7"'`:        `requests must send "client.id"`,
		"key: [client.label.team, geo.asn]":       "",
		"key: [client, geography]":                "",
	} {
		d := parse(t, doc("shop", "name: a, limits: [{algorithm: fixed_window, rate: 1/s}], "+policy))
		if got := d.Notes.Error(); len(d.Notes) != min(len(want), 1) || !strings.Contains(got, want) || len(d.Warnings) > 0 {
			t.Errorf("%s: notes %q and warnings %q, want the note %q", policy, got, d.Warnings, want)
		}
	}
}

// Requests may send any value under agent., so `weir policy validate --strict` must accept these policies.
func TestAgentValuesGetNotesAndNoWarnings(t *testing.T) {
	for policy, want := range map[string]string{
		"key: [agent.class]":                           `weir derives "agent.class" from user_agent unless`,
		"match: {agent.class: gold}":                   `"gold" matches only requests that send their own agent.class`,
		"match: {agent.bot: Googlebot}":                `write "googlebot"`,
		`when: 'attr["agent.verified"] == "yes"'`:      `"yes" matches only requests that send their own`,
		`when: 'attr["agent.bot"].startsWith("Acme")'`: `"Acme" matches only requests that send their own`,
		`when: 'attr["agent.class"] == ""'`:            `a request with neither has the class none`,
	} {
		d := parse(t, doc("shop", "name: a, limits: [{algorithm: fixed_window, rate: 1/s}], "+policy))
		if got := d.Notes.Error(); !strings.Contains(got, want) || len(d.Warnings) > 0 {
			t.Errorf("%s: notes %q and warnings %q, want the note %q", policy, got, d.Warnings, want)
		}
	}
	cost := parse(t, doc("shop", "name: a, limits: [{algorithm: fixed_window, rate: 1/s, cost: {attribute: agent.bot}}]"))
	if len(cost.Notes) > 0 {
		t.Errorf("a cost is never derived, but has the notes %q", cost.Notes)
	}
}

func TestAClientIsNotNamedByItsOwnRecord(t *testing.T) {
	for attribute, warns := range map[string]bool{
		"client.label.account": true, "client.tier": true, "client": false, "client.id": false, "api_key": false,
	} {
		d := parse(t, "domain: shop\nclients: {attribute: "+attribute+"}\npolicies: []\n")
		if strings.Contains(d.Warnings.Error(), "no record is found") != warns || d.ClientAttribute != attribute {
			t.Errorf("%s: got %q with the warnings %q, want a warning: %v", attribute, d.ClientAttribute, d.Warnings, warns)
		}
	}
}
