package rules

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// A domain's changes are a map with these keys:
//
//	RULE                    0 switches the rule off, and 1 on
//	RULE.BOUND              the bound's number
//	RULE.severity           a place in Severities
//	exempt.ATTRIBUTE=VALUE  1; requests with that value are left out of detection
const (
	SeverityField = "severity"
	ExemptField   = "exempt"
)

// Crowded is the rule that an alarm falls back to if its clients turn out to be a crowd.
const Crowded = "wide-surge"

// Severities lists the severities in rising order.
var Severities = []string{"info", "warning", "critical"}

// Retired has the bounds that documents of release v0.4.0 may set and that have no effect any more, by rule.
// The rule heavy-flood is gone as a whole.
var Retired = map[string][]string{
	"botnet":     {"min_new_clients", "min_strangers", "min_usual_recognised"},
	"flood":      {"max_crowd"},
	"form-abuse": {"min_usual_recognised", "min_strangers", "max_internal", "max_crowd"},
	"heavy-flood": {
		"min_rate", "min_client_rate", "min_times_domain", "max_missing", "min_times_usual", "max_identified",
		"max_crowd",
	},
	"overload":       {"min_same_paths"},
	"runaway-client": {"min_one_endpoint"},
	"scanner":        {"min_variety"},
	"scraper":        {"min_content", "min_mean_rate", "min_usual_recognised", "min_strangers", "max_internal"},
	"slow-drip":      {"min_browsers", "min_usual_assets", "max_crowd"},
	"surge":          {"max_writes", "min_per_client", "min_new_clients", "min_strangers", "max_crowd"},
	"wide-surge": {
		"min_new_clients", "min_strangers", "min_one_endpoint", "min_same_paths", "max_internal", "max_crowd",
	},
	"write-surge": {
		"min_writes", "min_usual_recognised", "min_per_client", "min_new_clients", "min_strangers", "max_crowd",
	},
}

// added has the rules and bounds that release v0.4.0 does not know.
var added = []string{
	"stolen-passwords.min_users_per_address", "flood.max_writes", "runaway-client.max_variety",
	"repeated-logins.min_mean_rate", "repeated-logins.min_per_client", "surge.max_granted", "surge.max_go_on",
	"write-surge.min_client_rate", "write-surge.max_identified", "write-surge.max_go_on", "botnet.min_seconds",
	"botnet.max_writes", "botnet.max_go_on", "botnet.min_stay", "scraper.max_writes",
	"many-keys.min_nonstop", "keys-in-turn.min_nonstop", "runaway-writer",
}

// With returns the rules after changes, in the order in which they are tried: the more severe ones first.
func With(changes map[string]float64) (rules []Rule) {
	for _, r := range slices.Concat(alarms, remarks) {
		r.Bounds = slices.Clone(r.Bounds)
		for i, b := range r.Bounds {
			if value, ok := changes[r.Name+"."+b.Name]; ok {
				r.Bounds[i].Value = value
			}
		}
		if place, ok := changes[r.Name+"."+SeverityField]; ok {
			r.Severity = Severities[int(place)]
		}
		if on, ok := changes[r.Name]; !ok || on != 0 {
			rules = append(rules, r)
		}
	}
	slices.SortStableFunc(rules, func(a, b Rule) int {
		return cmp.Compare(slices.Index(Severities, b.Severity), slices.Index(Severities, a.Severity))
	})
	return rules
}

// Withdraws reports whether changes switch a rule off, or set it below a severity.
func Withdraws(changes map[string]float64, rule, severity string) bool {
	on, named := changes[rule]
	place, set := changes[rule+"."+SeverityField]
	return named && on == 0 || set && int(place) < slices.Index(Severities, severity)
}

// Exempt returns the attributes and values that changes exempt from detection.
func Exempt(changes map[string]float64) iter.Seq2[string, string] {
	return func(yield func(attribute, value string) bool) {
		for key := range changes {
			pair, exempt := strings.CutPrefix(key, ExemptField+".")
			attribute, value, _ := strings.Cut(pair, "=")
			if exempt && !yield(attribute, value) {
				return
			}
		}
	}
}

// Newer returns the field of a change if nodes of release v0.4.0 would refuse it, and otherwise "".
func Newer(key string) string {
	rule, _, _ := strings.Cut(key, ".")
	switch {
	case strings.HasPrefix(key, ExemptField+"."):
		return ExemptField
	case strings.HasSuffix(key, "."+SeverityField), slices.Contains(added, key), slices.Contains(added, rule):
		return key
	}
	return ""
}
