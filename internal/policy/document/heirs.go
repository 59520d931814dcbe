package document

import (
	"cmp"
	"fmt"
	"strings"
)

// heirs finds the policies that take over the requests of a limit which is removed or turned off, but not its counts.
type heirs struct {
	// counting has the limits of the new document whose counts matter, and listed has all of them.
	counting, listed map[limitID]bool
	// byKey has a policy for each period, unit and attributes of a key. added has a new policy for each period and unit.
	byKey, added map[likeness]*Policy
}

// heirsOf indexes the policies after an edit.
func heirsOf(was, is []Policy) heirs {
	h := heirs{map[limitID]bool{}, map[limitID]bool{}, map[likeness]*Policy{}, map[likeness]*Policy{}}
	counted := map[string]bool{}
	for i := range was {
		counted[was[i].BucketID()] = counted[was[i].BucketID()] || was[i].needsCounts()
	}
	for i := range is {
		p := &is[i]
		for j := range p.Limits {
			l := &p.Limits[j]
			h.listed[limitIDOf(p, "", l)] = true
			if !p.needsCounts() {
				continue
			}
			h.counting[limitIDOf(p, "", l)], h.byKey[likenessBy(keyAttributes(p), l)] = true, p
			if !counted[p.BucketID()] {
				h.added[likenessBy("", l)] = p
			}
		}
	}
	return h
}

// why says which limits of an old policy lose their counts to another policy. It returns "" if none does.
func (h heirs) why(o *Policy) string {
	var why []string
	for i := 0; i < len(o.Limits) && o.needsCounts(); i++ {
		l := &o.Limits[i]
		id, heir := limitIDOf(o, "", l), h.added[likenessBy("", l)]
		if !h.listed[id] {
			heir = cmp.Or(h.byKey[likenessBy(keyAttributes(o), l)], heir)
		}
		if heir != nil && heir.Name != o.Name && !h.counting[id] {
			why = append(why, fmt.Sprintf("the counts of limit %q do not move to the policy %s", l.Name, heir.Name))
		}
	}
	return strings.Join(why, "; ")
}

// keyAttributes returns the attributes of a policy's key, without their normalisation.
func keyAttributes(p *Policy) string {
	names := make([]string, len(p.Key))
	for i := range p.Key {
		names[i] = p.Key[i].Attribute
	}
	return list(names)
}
