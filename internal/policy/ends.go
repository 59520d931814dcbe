package policy

import "github.com/weir-io/weir/internal/attribute/httpattr"

// endsOf returns both ends of a value that counts by its hash, "" if the request has none: see [httpattr.Ends].
func (sc *choiceScratch) endsOf(attribute string) string {
	switch {
	case sc.path.inUse && attribute == httpattr.NamePath:
		return sc.path.ends
	case sc.path.inUse && attribute == foldedPath && sc.ended:
		return sc.folded.strippedEnds
	case attribute == foldedPath:
		return sc.folded.ends
	case sc.hasSource(attribute):
		return ""
	}
	for i := range sc.attributes {
		if a := &sc.attributes[i]; httpattr.IsEndsOf(a.Key, attribute) {
			return a.Value
		}
	}
	return ""
}

// endsFit reports whether a glob of a condition fits the ends of the attribute's value.
func (sc *choiceScratch) endsFit(c *condition) bool {
	ends := sc.endsOf(c.spec.Attribute)
	return ends != "" && c.spec.GlobMatches(ends)
}

// lookUpEnds visits the entries that the ends of the request's values find.
func (x *index) lookUpEnds(sc *choiceScratch) {
	for _, n := range sc.present {
		ends, by := sc.endsOf(x.names[n]), &x.by[n]
		if ends == "" {
			continue
		}
		if by.begins != nil {
			by.begins.walk(ends, func(list []int32) { x.visit(list, sc) })
		}
		if by.ends != nil {
			by.ends.walk(ends, func(list []int32) { x.visit(list, sc) })
		}
	}
}
