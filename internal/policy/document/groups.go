package document

import "fmt"

// SplitGroups returns a line for each policy that leaves a group only because it is renamed. The default group is the name,
// so the policies that have replaced it would apply beside it.
func SplitGroups(old, doc *Document) (lines []string) {
	before, after := byID(old), byID(doc)
	successors := successorsOf(old, doc, before, after)
	member := map[string]*Policy{} // by group, a policy that stays in it
	for i := range doc.Policies {
		p := &doc.Policies[i]
		if o := before[p.ID][p.Name]; o != nil && o.Group == p.Group {
			member[p.Group] = p
		}
	}
	for i := range old.Policies {
		o := &old.Policies[i]
		p, other := successors[o], member[o.Group]
		if p == nil {
			p = onlyOne(after[o.ID], before[o.ID])
		}
		if p != nil && other != nil && o.Group == o.Name && p.Group == p.Name && p.Name != o.Name {
			lines = append(lines, fmt.Sprintf("policy %s/%s is named %s now, which takes it out of the group of %s, so both would apply: write group: %s on it",
				doc.Domain, o.Name, p.Name, other.Name, o.Group))
		}
	}
	return lines
}
