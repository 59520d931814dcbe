package alert

import (
	"cmp"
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
	// page is the part of the manual about a rule that has no runbook.
	page   string
	remedy remedy
}

func (r *rule) id() string { return r.name + "/" + r.severity }

func (r *rule) runbook() string {
	return "https://github.com/weir-io/weir/blob/main/docs/" + cmp.Or(r.page, "runbooks.md#"+strings.ToLower(r.name))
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

// A remedy is what [Alerter.Diagnose] says of a rule. Its texts have the placeholders of [expand].
type remedy struct {
	// cause replaces the summary if that is true only once the alert fires.
	cause string
	// effect is what users notice, and next is what the operator does first.
	effect, next string
	// statelessNext, unless it is empty, replaces next in a stateless cluster.
	statelessNext string
	// atOnce is set if the condition names a cause, which is a problem before its alert fires. Other conditions are
	// symptoms, or also hold for a moment in a healthy cluster.
	atOnce bool
	// steady is set if the condition is about traffic, and is a problem once it has held for steadyAfter. With announced,
	// its promise is pending until then. Strangers must not be able to cause that.
	steady, announced bool
	// explains has the rules whose conditions follow from this one, without the prefix Weir.
	explains string
	// detail returns more about the cause of an instance, or "". It may be nil.
	detail func(r *round, pairs map[string]string) string
}

// queries are those of all rules and of their details, each once.
var queries = func() (all []query) {
	all = slices.Clone(lackingByPolicy.queries)
	for _, r := range slices.Concat(rules, []rule{unevenRule}) {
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
	policyVersion    = metric("weir_policy_version")
	membersUp        = metric("weir_members", "state=up")
	certificateLeft  = metric("weir_certificate_not_after_seconds").min(instance, "use").fromNow()
	versions         = metric("weir_build_info").sum("version")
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

func incompatible(r *round) vector {
	if r.facts.Incompatible != nil {
		return vector{"": 0}
	}
	return vector{}
}

func ledgerMarked(r *round) vector {
	if r.facts.LedgerMarked {
		return vector{"": 0}
	}
	return vector{}
}

func noLeader(r *round) vector {
	if r.led {
		return vector{}
	}
	return vector{"": 0}
}
