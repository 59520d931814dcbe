package attacklog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
)

// The groups of attacks that are not a whole kind. See [Attack.Group].
const (
	StuffingFromOne  = "credential_stuffing from one place"
	StuffingFromMany = "credential_stuffing from many"
)

// Group returns the name under which the attack's time to detect is reported: its kind, but for credential stuffing.
func (a Attack) Group() string {
	switch {
	case a.Kind != detect.CredentialStuffing:
		return string(a.Kind)
	case a.Many:
		return StuffingFromMany
	}
	return StuffingFromOne
}

// Harmful reports whether an attack needs an alarm. The others differ from ordinary traffic only by their shape.
func (a Attack) Harmful() bool {
	return a.Kind != detect.Scraping && a.Kind != detect.Enumeration && a.Kind != detect.SlowDrip
}

// Wrong returns how many alarms are not right.
func (r *Report) Wrong() int { return count(r.Alarms, func(a Alarm) bool { return !a.Right }) }

// Precision returns the share of alarms that are right, duplicates included. It is 1 without alarms.
func (r *Report) Precision() float64 { return share(len(r.Alarms)-r.Wrong(), len(r.Alarms)) }

// Recall returns the share of the harmful attacks, or of the others, that were found. It is 1 without such attacks.
func (r *Report) Recall(harmful bool) float64 {
	of := slices.DeleteFunc(slices.Clone(r.Outcomes), func(o Outcome) bool { return o.Attack.Harmful() != harmful })
	return share(count(of, found), len(of))
}

// Median returns the median time to detect of a group's attacks that were found, and whether any was.
// Of two middle values it returns the later one.
func (r *Report) Median(group string) (time.Duration, bool) {
	return r.median(group, func(o Outcome) time.Duration { return o.Delay })
}

// MedianListed is [Report.Median] for the time until an attack is listed with any severity.
func (r *Report) MedianListed(group string) (time.Duration, bool) {
	return r.median(group, func(o Outcome) time.Duration { return o.Listed })
}

func (r *Report) median(group string, of func(Outcome) time.Duration) (time.Duration, bool) {
	var delays []time.Duration
	for _, o := range r.Outcomes {
		if o.Found && o.Attack.Group() == group {
			delays = append(delays, of(o))
		}
	}
	if len(delays) == 0 {
		return 0, false
	}
	slices.Sort(delays)
	return delays[len(delays)/2], true
}

// String lists each missed attack, wrong alarm, duplicate and wrong kind, and then the figures.
func (r *Report) String() string {
	var b strings.Builder
	groups := map[string][]Outcome{}
	for _, o := range r.Outcomes {
		groups[o.Attack.Group()] = append(groups[o.Attack.Group()], o)
		if !o.Found {
			fmt.Fprintf(&b, "missed: %s: %s\n    %s\n", o.Log, o.Attack, o.Attack.Example)
		} else if !rightKind(o) {
			fmt.Fprintf(&b, "called %s: %s: %s\n", o.Kind, o.Log, o.Attack)
		}
	}
	for _, a := range r.Alarms {
		if !a.Right {
			fmt.Fprintf(&b, "wrong: %s\n    %s\n", a.describe(), r.labels(a))
		} else if a.Duplicate {
			fmt.Fprintf(&b, "duplicate: %s\n    %s\n", a.describe(), r.labels(a))
		}
	}
	const row = "%-36s %7v %5v %10v %8v\n"
	if len(groups) > 0 {
		fmt.Fprintf(&b, row, "", "attacks", "found", "right kind", "median")
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		outcomes, median := groups[name], "-"
		if d, ok := r.Median(name); ok {
			median = d.String()
		}
		fmt.Fprintf(&b, row, name, len(outcomes), count(outcomes, found), count(outcomes, rightKind), median)
	}
	fmt.Fprintf(&b, "precision %.3f (%d alarms, %d wrong, %d duplicates), recall %.3f as alarms and %.3f as findings "+
		"(%d attacks, %d found, %d by the right kind)",
		r.Precision(), len(r.Alarms), r.Wrong(), count(r.Alarms, func(a Alarm) bool { return a.Duplicate }),
		r.Recall(true), r.Recall(false), len(r.Outcomes), count(r.Outcomes, found), count(r.Outcomes, rightKind))
	return b.String()
}

func (a Alarm) describe() string {
	in := a.Incident
	return fmt.Sprintf("%s: %s %s, %s for %s, detected after %s, target %q, %d subjects %q", a.Log, in.Severity, in.Kind,
		in.Since.UTC().Format(time.RFC3339), in.Until.Sub(in.Since), in.Detected.Sub(in.Since), in.Target,
		len(in.Subjects), in.Subjects[:min(2, len(in.Subjects))])
}

// labels says what the lines of an alarm belong to, the most frequent label first.
func (r *Report) labels(a Alarm) string {
	var parts []string
	byCount := func(x, y Label) int { return cmp.Or(a.Named[y]-a.Named[x], cmp.Compare(x, y)) }
	for _, label := range slices.SortedFunc(maps.Keys(a.Named), byCount) {
		part := fmt.Sprintf("%d %s", a.Named[label], label)
		for _, o := range r.Outcomes {
			if o.Log == a.Log && o.Attack.Label == label {
				part = fmt.Sprintf("%d of %d of %s (%s)", a.Named[label], o.Attack.Lines, label, o.Attack.Kind)
			}
		}
		parts = append(parts, part)
	}
	return "lines: " + cmp.Or(strings.Join(parts, ", "), "none")
}

func found(o Outcome) bool     { return o.Found }
func rightKind(o Outcome) bool { return o.Found && o.Kind == o.Attack.Kind }

func count[T any](all []T, is func(T) bool) (n int) {
	for _, one := range all {
		if is(one) {
			n++
		}
	}
	return n
}

func share(part, whole int) float64 {
	if whole == 0 {
		return 1
	}
	return float64(part) / float64(whole)
}
