package policy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/finding"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// CompileChange is [Compile] for documents that are not stored yet. It also returns the errors of [Snapshot.CheckChange].
func CompileChange(docs []*document.Document) (*Snapshot, []string, error) {
	s, warnings, err := Compile(nil, docs, 1, Secret{})
	if err == nil {
		err = s.CheckChange(docs)
	}
	if err != nil {
		return nil, nil, err
	}
	return s, warnings, nil
}

// CheckChange returns [document.Problems] if policies of the changed documents do not work together as their text says.
// The snapshot must have those documents. Compile accepts such policies, since stored documents must load.
func (s *Snapshot) CheckChange(changed []*document.Document) error {
	var found []finding.Finding
	for _, doc := range changed {
		d := s.domain(doc.Domain)
		if d == nil {
			continue
		}
		found = append(found, d.findings()...)
		if d == s.global {
			for _, name := range slices.Sorted(maps.Keys(s.domains)) {
				found = append(found, d.paces(s.domains[name])...)
			}
		} else if s.global != nil {
			found = append(found, d.paces(s.global)...)
		}
	}
	var problems document.Problems
	for _, f := range found {
		if f.Kind == finding.Refused {
			problems = append(problems, f.Problem)
		}
	}
	return problems.Err()
}

// overlap reports whether one request can meet the routes and the match of two entries, which may be of two documents.
func overlap(a, b *entry, steps *int) bool {
	for _, x := range a.stated() {
		for _, y := range b.stated() {
			if x.spec.Attribute == y.spec.Attribute && !x.spec.Overlaps(&y.spec.Set, steps) {
				return false
			}
		}
	}
	return true
}

// priorities finds the policies whose priority or written group seems to replace a stricter limit, although that is of another group.
func (in *inspection) priorities(live []entry) {
	ranked := func(p *document.Policy) bool { return p.Priority != 0 || p.Group != p.Name }
	if !slices.ContainsFunc(live, func(e entry) bool { return ranked(e.rank.policy) && in.alone(&e) }) {
		return
	}
	steps, told := hiddenSteps, map[int32]bool{}
	for i := 0; i < len(live) && len(told) < maxHidden; i++ {
		e := &live[i]
		p := e.rank.policy
		for j := 0; j < len(live) && in.alone(e) && !told[e.doc]; j++ {
			other := &live[j]
			o := other.rank.policy
			if steps -= 1 + len(p.Limits)*len(o.Limits); steps < 0 {
				return
			}
			// The priority of a policy that has rivals is about those.
			seemsToWin := p.Priority > o.Priority && (p.Priority != 0 || in.alone(other))
			seemsToJoin := p.Group != p.Name && o.Group == o.Name && narrows(e, other)
			if !seemsToWin && !seemsToJoin {
				continue
			}
			if p.Laxer(o) && !capsAll(e, other) && !neverTogether(p.Schedules, o.Schedules) && overlap(e, other, &steps) {
				cause, field := "a priority counts only within a group", "priority"
				if !seemsToWin {
					cause, field = fmt.Sprintf("no other policy is in the group %q", p.Group), "group"
				}
				told[e.doc] = true
				in.add(finding.Refused, e, "the stricter policy %q on line %d applies too, since %s: "+
					"to replace it, give this one group: %s; to apply both, remove the %s", o.Name, o.Line, cause, o.Group, field)
			}
		}
	}
}

// narrows reports whether e has the key of other, and more conditions.
func narrows(e, other *entry) bool {
	return other.guard == nil && len(e.stated()) > len(other.stated()) && sameKey(e.rank.policy.Key, other.rank.policy.Key)
}

// capsAll reports whether e is a total above the keys of other: it has no condition, and only a part of other's key.
func capsAll(e, other *entry) bool {
	isOwn := func(part document.KeyPart) bool {
		return !slices.ContainsFunc(other.rank.policy.Key, func(o document.KeyPart) bool { return o.Attribute == part.Attribute })
	}
	key := e.rank.policy.Key
	return len(e.stated()) == 0 && e.guard == nil && len(key) < len(other.rank.policy.Key) && !slices.ContainsFunc(key, isOwn)
}

// paces finds the leaky buckets of d that can apply to one request with a leaky bucket of others, and have another key.
// Each books its own earliest time and the request waits for the later one, so the other bucket loses its pace.
// others is d itself, or one of the two is the document of all domains.
func (d *domainPolicies) paces(others *domainPolicies) (found []finding.Finding) {
	own := d.leaky(others.name)
	if len(own) == 0 {
		return nil
	}
	steps, theirs := hiddenSteps, others.leaky(d.name)
	told := map[int32]bool{}
	for _, e := range own {
		for _, other := range theirs {
			if steps--; steps < 0 || len(found) >= maxHidden {
				return found
			}
			p, o := e.rank.policy, other.rank.policy
			if told[e.doc] || (d == others && (e.group == other.group || e.doc < other.doc)) {
				continue
			}
			if sameKey(p.Key, o.Key) || neverTogether(p.Schedules, o.Schedules) || !overlap(e, other, &steps) {
				continue
			}
			where := fmt.Sprintf("on line %d", o.Line)
			if d != others {
				where = fmt.Sprintf("of domain %q", others.name)
			}
			mayExclude := p.When != nil && o.When != nil && p.When.String() != o.When.String()
			told[e.doc], found = true, append(found, d.findingAt(refusedIf(!mayExclude), e,
				"this leaky_bucket and that of policy %q %s have different keys, so a request that waits for one breaks the pace "+
					"of the other: make one of them a token_bucket, or let no request match both", o.Name, where))
		}
	}
	return found
}

// leaky returns the enforcing entries with a leaky bucket that can apply to requests of a domain, or of any for "*".
func (d *domainPolicies) leaky(domain string) (all []*entry) {
	isLeaky := func(l document.Limit) bool { return l.Numbers.Algorithm == bucket.LeakyBucket }
	excludes := func(c document.Condition) bool {
		return c.Attribute == document.DomainAttribute && domain != document.Global && c.Kind != pattern.Named &&
			!c.Matches(domain, new(pattern.Address))
	}
	for i := range d.entries {
		p := d.entries[i].rank.policy
		if p.Mode == document.Enforce && slices.ContainsFunc(p.Limits, isLeaky) && !slices.ContainsFunc(p.Match, excludes) {
			all = append(all, &d.entries[i])
		}
	}
	return all
}

func sameKey(a, b []document.KeyPart) bool {
	return slices.EqualFunc(a, b, func(x, y document.KeyPart) bool { return x.String() == y.String() })
}
