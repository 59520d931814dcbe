package detect

import (
	"maps"
	"slices"
)

// subjectsOf names the members of an incident. A network stands for eight or more of them. If they are still far too
// many, their user agent or their path stands for them.
func (d *Detector) subjectsOf(c *incident) []Subject {
	within := map[key]int{}
	for k := range c.members {
		if net, ok := k.wider(); ok && !k.isNetwork() {
			within[net]++
		}
	}
	named := map[key]bool{}
	for k := range c.members {
		if net, ok := k.wider(); ok && (within[net] >= networkClients || d.claims[net] == c) {
			k = net
		}
		named[k] = true
	}
	if len(named) > MaxSubjects*5/4 && c.Mark != nil {
		switch {
		case c.Mark.Agent != nil && *c.Mark.Agent != "":
			return []Subject{{UserAgent, *c.Mark.Agent}}
		case c.Target != "":
			return []Subject{{Path, c.Target}}
		}
	}
	var subjects []Subject
	for _, k := range slices.SortedFunc(maps.Keys(named), compareKeys)[:min(len(named), MaxSubjects)] {
		subjects = append(subjects, k.subject())
	}
	return subjects
}
