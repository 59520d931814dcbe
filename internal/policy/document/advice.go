package document

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// warn adds a warning at a token.
func (r *reader) warn(at *strictyaml.Node, path, format string, args ...any) {
	r.warnings = append(r.warnings, r.Problem(at, path, format, args...))
}

// adviseGlob reports a path in another notation than globs, a glob of paths that fits none, since its
// stars do not cross slashes, and else a pattern in another spelling than its attribute has.
func (r *reader) adviseGlob(attribute string, n *strictyaml.Node, path string, p pattern.Pattern) {
	if attribute == httpattr.NamePath {
		if why := route.AdvisePath(p.Text); why != "" {
			r.adviseMisfit(n, path, attribute, p.Text, why)
			return
		}
	}
	if across, ok := p.Across(); ok && attribute == httpattr.NamePath && !p.FitsPath() {
		r.adviseMisfit(n, path, attribute, p.Text, fmt.Sprintf(
			"%s matches no path, since paths begin with a slash and * does not cross one: write %s", strictyaml.Clip(p.Text), strictyaml.Clip(across)))
		return
	}
	r.adviseSpelling(n, path, attribute, p.Text, strings.Contains(p.Text, "*"))
}

// adviseDomain refuses a match that only requests of other domains would fit.
func (r *reader) adviseDomain(f *strictyaml.Field, domain string, match []Condition) {
	for i := range match {
		c := &match[i]
		if c.Attribute == "domain" && domain != Global && c.Kind != pattern.Named && !c.Matches(domain, &pattern.Address{}) {
			r.refuseChange(f.Key, f.Path, "the policy never applies, since the domain of its requests is always %q: "+
				"move it to the document of the other domain, or of \"*\"", domain)
		}
	}
}

// adviseBurst notes what a token bucket without a burst admits. Many buckets of a document
// make one note, at the first of them.
func (r *reader) adviseBurst(rate *strictyaml.Field, l *bucket.Limit) {
	if r.defaultBursts++; r.defaultBursts > 1 {
		return
	}
	r.firstBurst = r.Problem(rate.Value, rate.Path, "without burst, a token bucket may hold the rate's count: this one admits %d at once and up to %d within the first %v; write a smaller burst for an even pace, or take sliding_window for at most %[1]d in any such time",
		l.Count, 2*l.Count-1, period(l.Period))
}

// notes returns what was noted of the document.
func (r *reader) notes() Problems {
	notes := Problems(slices.Collect(maps.Values(r.nameNotes)))
	slices.SortFunc(notes, func(a, b Problem) int { return strings.Compare(a.Message, b.Message) })
	if r.defaultBursts > 1 {
		r.firstBurst.Message += fmt.Sprintf(" (%d limits of the document are alike)", r.defaultBursts)
	}
	if r.defaultBursts > 0 {
		notes = append(notes, r.firstBurst)
	}
	return notes.Sorted()
}

// period writes a duration without units of zero, as 1m or 1h30m.
func period(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// adviseForestalled warns of a limit that can never refuse, since another of its policy always
// refuses first.
func (r *reader) adviseForestalled(p *Policy, f *strictyaml.Field) {
	for i := range p.Limits {
		for j := range p.Limits {
			l, other := &p.Limits[i], &p.Limits[j]
			if i != j && l.Cost == other.Cost && forestalls(&other.Numbers, &l.Numbers) && (j < i || !forestalls(&l.Numbers, &other.Numbers)) {
				r.warn(f.Key, f.Path, "limit %q never refuses: it allows everything that %q admits; remove it, or make it smaller", l.Name, other.Name)
				break
			}
		}
	}
}

// forestalls reports whether all that a admits always fits into b.
func forestalls(a, b *bucket.Limit) bool {
	if a.Algorithm == bucket.Concurrency || b.Algorithm == bucket.Concurrency || a.Count == 0 || b.Count == 0 || b.Block > 0 {
		return false
	}
	refills := func(l *bucket.Limit) bool {
		return l.Algorithm == bucket.TokenBucket || l.Algorithm == bucket.LeakyBucket
	}
	if refills(b) {
		return refills(a) && a.Burst <= b.Burst && float64(a.Count)*float64(b.Period) <= float64(b.Count)*float64(a.Period)
	}
	window := length(b)
	var most float64 // that a admits while b's window lasts
	switch {
	case refills(a):
		most = float64(a.Burst) + float64(a.Count)*float64(window)/float64(a.Period)
	case a.Algorithm == bucket.FixedWindow:
		most = float64(a.Count) * (float64(window/shortest(a)) + 2) // a part of one at either end
	default:
		most = float64(a.Count) * (float64(window/a.Period) + 1)
	}
	return most <= float64(b.Count)
}

// Laxer reports whether one of p's limits allows more than a limit of other that counts the same thing: no smaller a
// count, at a higher rate.
func (p *Policy) Laxer(other *Policy) bool {
	for i := range p.Limits {
		for j := range other.Limits {
			if l, o := &p.Limits[i], &other.Limits[j]; l.Cost == o.Cost && laxer(&l.Numbers, &o.Numbers) {
				return true
			}
		}
	}
	return false
}

func laxer(a, b *bucket.Limit) bool {
	if a.Algorithm == bucket.Concurrency || b.Algorithm == bucket.Concurrency {
		return a.Algorithm == b.Algorithm && a.Count > b.Count
	}
	return a.Count >= b.Count && float64(a.Count)*float64(length(b)) > float64(b.Count)*float64(length(a))
}

// length returns how long a window lasts at most.
func length(l *bucket.Limit) time.Duration {
	const day = 24 * time.Hour
	switch l.Calendar {
	case bucket.Minute:
		return time.Minute
	case bucket.Hour:
		return time.Hour
	case bucket.Day:
		return day + 2*time.Hour
	case bucket.Week:
		return 7*day + 2*time.Hour
	case bucket.Month:
		return 31*day + 2*time.Hour
	case bucket.Year:
		return 366 * day
	}
	return l.Period
}

// shortest returns how long a window lasts at least.
func shortest(l *bucket.Limit) time.Duration {
	const day = 24 * time.Hour
	switch l.Calendar {
	case bucket.Day:
		return day - 2*time.Hour
	case bucket.Week:
		return 7*day - 2*time.Hour
	case bucket.Month:
		return 28*day - 2*time.Hour
	case bucket.Year:
		return 365 * day
	}
	return length(l)
}
