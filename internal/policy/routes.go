package policy

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// foldedPath names the attribute path after [urlpath.Fold]. The index finds routes by it. No request has it, because no
// name has a bar.
const foldedPath = httpattr.NamePath + "|folded"

// An entryRoute is the route of an entry. A policy has one entry for each of its routes.
//
// The entry's first condition is on [foldedPath]. So an entry that fits a request matches it at least loosely: apart from
// letter case and a final slash, or without a method. It can win its group only if it also matches as written.
type entryRoute struct {
	*route.Route
	// method and path are the numbers of those attributes. method is -1 if the route has every method.
	method, path int32
	// isFolded is set if folding does not change the route.
	isFolded bool
	// stated holds the conditions that match would have in place of the route, and those that it has.
	stated []condition
}

// withRoute returns the entry for one route of e's policy.
func (x *index) withRoute(e entry, r *route.Route) entry {
	own := &entryRoute{Route: r, method: -1, path: x.number(httpattr.NamePath), isFolded: r.Path.Values[0] == r.Folded.Values[0]}
	own.stated = append(slices.Clone(e.conditions), x.condition(&document.Condition{Attribute: httpattr.NamePath, Set: r.Path}))
	if r.Method != "" {
		methods := pattern.Set{Kind: pattern.List, Values: r.Methods(), Plain: r.Methods()}
		own.method = x.number(httpattr.NameMethod)
		own.stated = append(own.stated, x.condition(&document.Condition{Attribute: httpattr.NameMethod, Set: methods}))
	}
	folded := x.condition(&document.Condition{Attribute: foldedPath, Set: r.Folded})
	e.route, e.conditions = own, append([]condition{folded}, e.conditions...)
	e.rank.addRoute(r)
	return e
}

// stated returns the conditions under which an entry can win its group.
func (e *entry) stated() []condition {
	if e.route != nil {
		return e.route.stated
	}
	return e.conditions
}

// mayHaveMethod reports whether the loaded request has the route's method at least loosely.
func (r *entryRoute) mayHaveMethod(sc *choiceScratch) bool {
	return r.method < 0 || route.MayHaveMethod(r.Method, sc.values[r.method])
}

// matches reports whether the loaded request has the route as written.
func (r *entryRoute) matches(sc *choiceScratch) bool {
	if !r.hasMethod(sc) {
		return false
	}
	if r.Path.Matches(sc.values[r.path], nil) {
		return true
	}
	return sc.ended && sc.endsOf(httpattr.NamePath) != "" && r.Path.GlobMatches(sc.endsOf(httpattr.NamePath))
}

func (r *entryRoute) hasMethod(sc *choiceScratch) bool {
	return r.method < 0 || route.HasMethod(r.Method, sc.values[r.method])
}

// asWritten reports whether an entry that fits the loaded request matches it as written.
func (x *index) asWritten(e *entry, sc *choiceScratch) bool {
	r := e.route
	if r == nil {
		return true
	}
	if r.isFolded && !sc.ended && sc.values[x.folded] == sc.values[x.path] { // the paths have been compared already
		return r.hasMethod(sc)
	}
	return r.matches(sc)
}

// foldedPaths holds the forms of the loaded request's path after [urlpath.Fold].
type foldedPaths struct {
	// stripped is the path without its parameters. It is set even if there are none.
	stripped string
	// ends and strippedEnds are those of a long path, with and without its parameters.
	ends, strippedEnds string
	// buffer holds the bytes of the forms that had capitals.
	buffer []byte
}

// foldPath sets the attribute [foldedPath] and sc.folded for the loaded request.
func (x *index) foldPath(sc *choiceScratch) {
	f := &sc.folded
	f.buffer = f.buffer[:0]
	f.stripped = f.fold(sc.values[x.path])
	sc.set(x.folded, f.stripped)
	if sc.path.value != "" {
		f.stripped = f.fold(sc.path.value)
	}
	if sc.ended {
		f.ends = f.fold(sc.endsOf(httpattr.NamePath))
		if sc.path.value != "" {
			f.strippedEnds = f.fold(sc.path.ends)
		}
	}
}

// fold is [urlpath.Fold] into f's buffer.
func (f *foldedPaths) fold(path string) string {
	if folded, ok := urlpath.FoldInPlace(path); ok {
		return folded
	}
	from := len(f.buffer)
	f.buffer = urlpath.AppendFolded(f.buffer, path)
	return unsafe.String(&f.buffer[from], len(f.buffer)-from)
}

// A looseMatch is an entry with limits whose route matches a request, but not as written.
type looseMatch struct {
	at int32
	// stripped is set if it matches the path without its parameters.
	stripped bool
}

// decideLoosely is [domainPolicies.decide] if routes may match more than one spelling of the path. Loose matches apply too,
// unless the winner of their group ranks above them. So no spelling gets a laxer policy. A route never adds a second bill
// to its group: the best-ranked metered policy applies alone.
func (d *domainPolicies) decideLoosely(c *Choice) {
	sc := &c.scratch
	d.findWinners(sc)
	winners := sc.order
	for _, m := range sc.loose {
		if !d.outranks(m, sc) && !d.billsInstead(winners, m) {
			sc.order = append(sc.order, d.entries[m.at].winner(m.at))
		}
	}
	slices.SortFunc(sc.order, func(a, b uint64) int { return cmp.Compare(uint32(a), uint32(b)) }) // by group and rank
	from := len(c.Winners)
	var billed *entry
	for _, packed := range slices.Compact(sc.order) {
		e, last := &d.entries[uint32(packed)], len(c.Winners)
		d.win(c, e)
		if len(c.Winners) == last { // it is unlimited
			continue
		}
		w := c.Winners[last]
		c.Winners = c.Winners[:last]
		if w.bills() {
			if billed != nil && billed.group == e.group && (billed.route != nil || e.route != nil) {
				continue
			}
			billed = e
		}
		c.addOnce(from, w)
	}
	slices.SortFunc(c.Winners[from:], func(a, b Winner) int { return cmp.Compare(a.Policy.Ordinal, b.Policy.Ordinal) })
}

// outranks reports whether an enforcing entry that matches as written comes before a loose match in its group.
func (d *domainPolicies) outranks(m looseMatch, sc *choiceScratch) bool {
	return slices.ContainsFunc(sc.matched, func(at int32) bool {
		e := &d.entries[at]
		return at < m.at && m.at < e.groupEnd && !e.shadow && (!m.stripped || !d.dependsOnParameters(e, sc))
	})
}

// billsInstead reports whether a loose match and a winner of its group are both metered, and rank equally apart from the
// spelling of their routes. The winner is then billed. Otherwise no request would reach "/items/" beside "/items".
func (d *domainPolicies) billsInstead(winners []uint64, m looseMatch) bool {
	loose := &d.entries[m.at]
	return loose.rank.policy.Meter != nil && slices.ContainsFunc(winners, func(packed uint64) bool {
		e := &d.entries[uint32(packed)]
		rank := e.rank
		if e.route != nil && e.route.Folded.Values[0] == loose.route.Folded.Values[0] {
			rank.literal = loose.rank.literal // a final slash of a glob counts as a character
		}
		return e.group == loose.group && rank.policy.Meter != nil && rank.ties(loose.rank)
	})
}
