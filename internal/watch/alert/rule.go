package alert

import (
	"slices"
	"strings"
	"time"
)

// A rule is one alert at one severity.
type rule struct {
	name, severity string
	hold           time.Duration // how long an instance is pending before it fires
	ofDomains      bool          // its instances have the label domain
	when           expr          // the condition as the cluster evaluates it
	promQL         string        // the condition as Prometheus evaluates it
	condition      string        // when it fires, in words
	summary        string        // with the placeholders of [expand]
	description    string
}

func (r *rule) id() string { return r.name + "/" + r.severity }

func (r *rule) runbook() string {
	return "https://github.com/weir-io/weir/blob/main/docs/runbooks.md#" + strings.ToLower(r.name)
}

// labelNames returns the labels of the rule's instances. The summary shows all of them.
func (r *rule) labelNames() (names []string) {
	for _, m := range placeholder.FindAllStringSubmatch(r.summary, -1) {
		if m[1] != "" {
			names = append(names, m[1])
		}
	}
	return names
}

// The severities.
const (
	critical = "critical"
	warning  = "warning"
	info     = "info"
)

const (
	minute = time.Minute
	day    = 24 * time.Hour
	domain = "domain"
)

// queries are those of all rules, each once.
var queries = func() (all []query) {
	for _, r := range rules {
		for _, q := range r.when.queries {
			if !slices.ContainsFunc(all, func(other query) bool { return other.name() == q.name() }) {
				all = append(all, q)
			}
		}
	}
	return all
}()

// What several rules read.
var (
	policyVersion   = metric("weir_policy_version")
	membersUp       = metric("weir_members", "state=up")
	certificateLeft = metric("weir_certificate_not_after_seconds").min(instance, "use").fromNow()
	// Nodes of v0.3.0 report no lifetime, and so have no share.
	certificateShare = certificateLeft.per(metric("weir_certificate_lifetime_seconds").min(instance, "use"))
)

func checks(where ...string) query { return metric("weir_checks_total", where...) }
func degraded(where string) query  { return metric("weir_degraded_total", where).in(2 * minute) }
func calls(where string) query     { return metric("weir_check_duration_seconds", where).in(5 * minute) }

// hourBefore reads the hour that ended 10 minutes ago. A node that has run for less leaves it out.
func hourBefore(q query) query { return q.in(time.Hour).before(10 * minute).aged(time.Hour) }

// share divides by policy. It leaves out the policies whose whole is below 20.
func share(part, whole query) expr {
	return part.sum(domain, "policy").per(whole.sum(domain, "policy").atLeast(20))
}

// spread has a series if the nodes differ in a gauge.
func spread(q query) expr { return q.max().minus(q.min()).above(0) }

func nodesDown(r *round) vector {
	v := vector{}
	for _, id := range r.down {
		v[label(instance, id)] = 0
	}
	return v
}

func noLeader(r *round) vector {
	if r.led {
		return vector{}
	}
	return vector{"": 0}
}
