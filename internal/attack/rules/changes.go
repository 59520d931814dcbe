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

// released has the rules of release v0.4.0 and the names of their bounds.
var released = map[string]string{
	"stolen-passwords": `min_accounts min_mean_rate min_failed min_only_logins`,
	"flood": `min_rate min_client_rate min_times_domain min_times_usual max_identified min_same_paths
		max_internal max_crowd`,
	"heavy-flood":     `min_rate min_client_rate min_times_domain max_missing min_times_usual max_identified max_crowd`,
	"ignored-denials": `min_rate min_denied min_times_domain min_times_usual`,
	"overload":        `min_rate min_errors min_times_domain min_times_usual min_same_paths max_crowd`,
	"runaway-client": `min_rate min_client_rate max_within_limit min_times_domain min_times_usual min_same_paths
		min_one_endpoint max_writes max_internal`,
	"botnet": `min_rate min_times_domain min_per_client min_new_clients min_strangers min_usual_recognised
		min_same_paths max_internal max_crowd`,
	"failed-logins":   `min_logins min_failed min_only_logins`,
	"repeated-logins": `min_seconds max_succeeded max_errors max_crowd max_usual_logins min_logins min_only_logins`,
	"surge": `min_rate max_writes min_per_client min_new_clients min_times_domain min_times_usual
		min_strangers min_same_paths max_internal max_crowd`,
	"write-surge": `min_writes min_rate min_usual_recognised min_per_client min_new_clients min_times_domain
		min_times_usual min_strangers min_same_paths max_internal max_crowd`,
	"wide-surge": `min_rate min_times_domain min_new_clients min_strangers min_one_endpoint min_same_paths
		max_internal max_crowd`,
	"scanner":   `min_pages min_missing min_variety`,
	"many-keys": `min_keys min_users_per_address min_requests min_new_keys min_one_endpoint max_writes`,
	"keys-in-turn": `min_keys min_in_turn min_requests min_mean_rate min_new_keys min_one_endpoint max_writes
		max_internal`,
	"scraper": `min_pages min_per_client min_variety min_content min_mean_rate min_usual_recognised
		min_strangers max_internal`,
	"form-abuse": `min_requests min_forms min_usual_recognised min_strangers max_internal max_crowd`,
	"slow-drip": `min_requests min_per_client min_seconds min_browsers min_usual_assets min_one_endpoint
		max_internal max_crowd`,
	"busy-client": `min_client_rate min_times_domain min_times_usual`,
}

// Retired returns the bounds of a rule that documents of release v0.4.0 may set, and that have no effect any more.
func (r *Rule) Retired() []string {
	return slices.DeleteFunc(strings.Fields(released[r.Name]), func(name string) bool {
		return slices.ContainsFunc(r.Bounds, func(b Bound) bool { return b.Name == name })
	})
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
