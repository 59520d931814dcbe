package policy

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/finding"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// Bounds of the search for policies that never win.
const (
	maxHidden   = 20      // reported of a document
	hiddenSteps = 200_000 // pairs that are compared
)

// hidden warns of policies that can never win their group: an enforcing one that comes before
// them matches all that they do.
func (x *index) hidden(file string) (warnings []string) {
	for _, p := range x.hiddenFindings(file) {
		warnings = append(warnings, p.String())
	}
	return warnings
}

// hiddenFindings refuses a hidden policy, unless it is a shadow or a written priority hides it.
func (x *index) hiddenFindings(file string) (warnings []finding.Finding) {
	steps := hiddenSteps
	for i := range x.entries {
		e := &x.entries[i]
		if e.rank.policy.Mode == document.Off {
			break // those off come last
		}
		for j := i - 1; j >= 0 && x.entries[j].group == e.group; j-- {
			if steps--; steps < 0 || len(warnings) >= maxHidden {
				return warnings
			}
			if by := &x.entries[j]; !by.shadow && by.doc != e.doc && by.holdsAll(e) {
				p, path := e.rank.policy, "policies["+e.rank.policy.Name+"]"
				if e.route != nil {
					path += fmt.Sprintf(".routes[%s]", e.route)
				}
				kind := finding.Warning
				if by.rank.policy.Priority == p.Priority && !e.shadow {
					kind = finding.Refused
				}
				warnings = append(warnings, finding.Finding{Kind: kind, Problem: document.Problem{File: file, Line: p.Line, Column: p.Column, Path: path,
					Message: fmt.Sprintf("never applies: policy %q on line %d comes first in group %q and matches all that it does; give it a higher priority, or remove it",
						by.rank.policy.Name, by.rank.policy.Line, p.Group)}})
				break
			}
		}
	}
	return warnings
}

// holdsAll reports whether every request that other matches is known to match e.
func (e *entry) holdsAll(other *entry) bool {
	if e.guard != nil {
		return false
	}
	own, others := e.stated(), other.stated()
	named := func(attribute int32) *condition {
		for i := range others {
			if others[i].attribute == attribute {
				return &others[i]
			}
		}
		return nil
	}
	for i := range own {
		c := &own[i]
		o := named(c.attribute)
		if c.kind == pattern.Any && o == nil && other.keyer.has(c.attribute) {
			continue
		}
		if o == nil || !c.spec.HoldsAll(&o.spec.Set) {
			return false
		}
	}
	for i := range e.keyer.parts {
		if part := &e.keyer.parts[i]; part.vanishes || named(part.attribute) == nil && !other.keyer.has(part.attribute) {
			return false
		}
	}
	return true
}

// has reports whether an attribute is part of the key.
func (k *keyer) has(attribute int32) bool {
	for i := range k.parts {
		if k.parts[i].attribute == attribute {
			return true
		}
	}
	return false
}
