package policy

import (
	"math"
	"slices"

	"github.com/weir-io/weir/internal/policy/document"
)

// Scheduled reports whether the time of a request can decide if p applies: a policy of its group has a schedule.
func (p *CompiledPolicy) Scheduled() bool { return p.scheduled }

// markScheduled marks the policies of the groups that have a schedule.
func (d *domainPolicies) markScheduled() {
	groups := map[string]bool{}
	for i := range d.policies {
		if p := d.policies[i].spec; len(p.Schedules) > 0 && p.Mode != document.Off {
			groups[p.Group] = true
		}
	}
	for i := range d.policies {
		d.policies[i].scheduled = groups[d.policies[i].spec.Group]
	}
}

// An outlook collects when the schedules that a choice asked for one group may change, or the records that it read.
type outlook struct {
	group   string        // "" = no schedules are collected
	records endingRecords // nil = no records are
	next    int64
}

// note takes in the schedules of a guard that was asked at now.
func (o *outlook) note(g *guard, now int64) {
	if g.group == o.group && o.records == nil {
		for _, s := range g.schedules {
			o.next = min(o.next, s.Next(now))
		}
	}
}

// maxChanges is how many changes of schedules Yields looks at. A year of schedules by days has fewer.
const maxChanges = 400

// Yields returns the first instant between f.Now and before at which p no longer applies to a request, because its
// schedule ends or that of another policy of its group begins. A successor that admits nothing does not count.
// It reports false if it finds none. It overwrites c, and does not allocate once c is warm.
func (s *Snapshot) Yields(p *CompiledPolicy, f Facts, domain string, attributes []Attribute, before int64, c *Choice) (int64, bool) {
	sc := &c.scratch
	defer func() { sc.outlook = outlook{} }()
	holds := func(w Winner) bool {
		return w.Policy == p || !w.Shadow && w.Policy.Domain == p.Domain && w.Policy.spec.Group == p.spec.Group &&
			slices.ContainsFunc(w.Limits, func(l CompiledLimit) bool { return l.Rule.Limit.Count == 0 })
	}
	for changes := 0; changes <= maxChanges && f.Now < before; changes++ {
		sc.outlook = outlook{group: p.spec.Group, next: math.MaxInt64}
		s.Choose(f, domain, attributes, c)
		if c.Access == NoAccess && !slices.ContainsFunc(c.Winners, holds) {
			return f.Now, changes > 0
		}
		f.Now = min(sc.outlook.next, math.MaxInt64-f.Lead) + f.Lead
	}
	return 0, false
}
