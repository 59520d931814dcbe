package policy

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// fewEntries is the number of policies up to which a domain is walked, not looked up.
const fewEntries = 12

// fewNames is the number of attributes up to which names are compared one by one.
const fewNames = 12

// An entry is a policy, or one of its routes, as the index has it. A domain's entries are sorted
// by group and, within it, by who wins.
type entry struct {
	need       uint64 // bits of the first 64 attributes that must be there
	conditions []condition
	keyer      keyer
	guard      *guard      // nil for none
	route      *entryRoute // nil unless the policy has routes
	rank       rank
	sure       int32 // place of the condition that who finds the entry has met, -1 for none
	doc        int32 // place in the document
	group      int32
	groupEnd   int32 // place of the next group's first entry
	shadow     bool
}

// A condition is a document.Condition whose attribute has a number.
type condition struct {
	attribute int32
	kind      pattern.Kind
	value     string // of kind pattern.Value
	spec      *document.Condition
}

// An index is the compiled form of one document, shared by all snapshots that have it.
// A policy is found by that of its attributes that the fewest policies share: by a plain
// value, by the literal beginning or end of a glob, by a network, or by its being there.
//
// The search is linear among policies that share all of these (and differ in nothing that
// is indexed), globs with neither literal beginning nor end, and groups that all win.
type index struct {
	names   []string         // attributes by number
	numbers map[string]int32 // the same, if they are many
	derived []int32          // numbers of the attributes that a request cannot set
	path    int32            // number of the attribute path, -1 if no policy names it
	method  int32            // the same for method
	host    int32            // the same for host
	folded  int32            // number of foldedPath, -1 if no policy has routes
	entries []entry          // those with mode off last, found by nothing
	place   []int32          // of a document's policies among entries: that of the best-ranked route
	always  []int32          // entries that no attribute finds
	by      []attributeIndex // by number of attribute
}

// An attributeIndex finds entries by one attribute. Lists are ascending.
type attributeIndex struct {
	values   map[string][]int32
	begins   *radix
	ends     *radix
	networks *netIndex
	there    []int32
}

// newIndex builds the index of a document.
func newIndex(d *document.Document, keys hashKeys) *index {
	x := &index{numbers: map[string]int32{}}
	x.entries = make([]entry, 0, len(d.Policies))
	for i := range d.Policies {
		p := &d.Policies[i]
		e := entry{sure: -1, doc: int32(i), rank: rank{p, specificityOf(p), p.Widened}, shadow: p.Mode == document.Shadow}
		e.conditions = make([]condition, len(p.Match))
		for j := range p.Match {
			e.conditions[j] = x.condition(&p.Match[j])
		}
		e.keyer = newKeyer(keys.of(p), d.Domain, p, x.number)
		e.guard = newGuard(p, x.number)
		if p.Routes == nil {
			x.add(e)
		}
		for j := range p.Routes {
			x.add(x.withRoute(e, &p.Routes[j]))
		}
	}
	for n, name := range x.names {
		if reserved.Name(name) {
			x.derived = append(x.derived, int32(n))
		}
	}
	if len(x.names) <= fewNames {
		x.numbers = nil
	}
	x.path, x.folded = x.find(httpattr.NamePath), x.find(foldedPath)
	x.method, x.host = x.find(httpattr.NameMethod), x.find(httpattr.NameHost)
	x.sort(len(d.Policies))
	x.file()
	return x
}

// condition numbers the attribute of a condition.
func (x *index) condition(spec *document.Condition) condition {
	c := condition{attribute: x.number(spec.Attribute), kind: spec.Kind, spec: spec}
	if spec.Kind == pattern.Value {
		c.value = spec.Plain[0]
	}
	return c
}

// add appends an entry, and notes which attributes it needs.
func (x *index) add(e entry) {
	for _, a := range e.attributes() {
		if a < 64 {
			e.need |= 1 << a
		}
	}
	x.entries = append(x.entries, e)
}

// number returns an attribute's number, the next one for a new attribute.
func (x *index) number(name string) int32 {
	n, ok := x.numbers[name]
	if !ok {
		n = int32(len(x.names))
		x.names = append(x.names, name)
		x.numbers[name] = n
	}
	return n
}

// find returns the number of an attribute that a request has sent, -1 if no policy names
// it or its value is derived.
func (x *index) find(name string) int32 {
	if len(x.derived) > 0 && reserved.Name(name) {
		return -1
	}
	if x.numbers != nil {
		if n, ok := x.numbers[name]; ok {
			return n
		}
		return -1
	}
	return int32(slices.Index(x.names, name))
}

// attributes returns the numbers of the attributes that must be there, some twice.
func (e *entry) attributes() []int32 {
	var all []int32
	for i := range e.conditions {
		all = append(all, e.conditions[i].attribute)
	}
	for i := range e.keyer.parts {
		all = append(all, e.keyer.parts[i].attribute)
	}
	return all
}

// sort brings the entries into their fixed order and numbers the groups.
func (x *index) sort(policies int) {
	off := func(e *entry) int {
		if e.rank.policy.Mode == document.Off {
			return 1
		}
		return 0
	}
	slices.SortFunc(x.entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(off(&a), off(&b)), cmp.Compare(a.rank.policy.Group, b.rank.policy.Group), a.rank.compare(b.rank))
	})
	x.place = make([]int32, policies)
	end, group := int32(len(x.entries)), int32(0)
	for i := len(x.entries) - 1; i >= 0; i-- {
		e := &x.entries[i]
		if i+1 < len(x.entries) {
			if next := &x.entries[i+1]; next.rank.policy.Group != e.rank.policy.Group || off(next) != off(e) {
				end = int32(i) + 1
				group++
			}
		}
		e.group, e.groupEnd = group, end
		x.place[e.doc] = int32(i)
	}
}

// A finder is one way to find an entry: by one condition, or by an attribute's being
// there. Its cost is how many entries share it.
type finder struct {
	attribute int32
	spec      *document.Condition // nil: being there
	ends      bool                // by the end of a glob rather than its beginning
	cost      int
}

// counts are how many entries share what can find them.
type counts struct {
	there  int
	values map[string]int
	begins map[string]int
	ends   map[string]int
	nets   map[netip.Prefix]int
}

// file puts every entry where it is looked for.
func (x *index) file() {
	x.by = make([]attributeIndex, len(x.names))
	live := len(x.entries)
	for live > 0 && x.entries[live-1].rank.policy.Mode == document.Off {
		live--
	}
	if live <= fewEntries {
		for i := range live {
			x.always = append(x.always, int32(i))
		}
		return
	}
	count := x.count(live)
	filing := make([]filing, len(x.names))
	for i := range live {
		e := &x.entries[i]
		f := x.choose(e, count)
		switch {
		case f.attribute < 0:
			x.always = append(x.always, int32(i))
		case f.spec == nil:
			by := &x.by[f.attribute]
			by.there = append(by.there, int32(i))
		default:
			x.fileBy(f, int32(i), &filing[f.attribute])
			if f.proves() {
				e.sure = int32(slices.IndexFunc(e.conditions, func(c condition) bool { return c.spec == f.spec }))
			}
		}
	}
	for a := range filing {
		by := &x.by[a]
		by.begins, by.ends = filing[a].begins.pack(false), filing[a].ends.pack(true)
		by.networks = newNetIndex(filing[a].nets)
	}
}

// A filing is what is built of an attributeIndex in another shape.
type filing struct {
	begins, ends *branch // roots, nil if there are none
	nets         map[netip.Prefix][]int32
}

// proves reports whether a request that finds an entry by f meets f's condition.
func (f *finder) proves() bool {
	switch f.spec.Kind {
	case pattern.Value, pattern.CIDR:
		return true
	case pattern.Wild:
		g := f.spec.Globs[0]
		return f.ends && g.SuffixSuffices() || !f.ends && g.PrefixSuffices()
	}
	return false
}

// count counts what the entries share.
func (x *index) count(live int) []counts {
	all := make([]counts, len(x.names))
	for a := range all {
		all[a] = counts{values: map[string]int{}, begins: map[string]int{}, ends: map[string]int{}, nets: map[netip.Prefix]int{}}
	}
	for i := range live {
		e := &x.entries[i]
		for _, a := range e.attributes() {
			all[a].there++
		}
		for _, c := range e.conditions {
			n := &all[c.attribute]
			for _, v := range c.spec.Plain {
				n.values[v]++
			}
			for _, g := range c.spec.Globs {
				n.begins[g.Prefix]++
				n.ends[g.Suffix]++
			}
			for _, net := range c.spec.Nets {
				n.nets[net]++
			}
		}
	}
	return all
}

// choose returns the finder of an entry that shares it with the fewest.
func (x *index) choose(e *entry, count []counts) finder {
	best := finder{attribute: -1, cost: len(x.entries) + 1}
	try := func(f finder) {
		if f.cost < best.cost {
			best = f
		}
	}
	for _, c := range e.conditions {
		if c.kind == pattern.Any || c.kind == pattern.Named {
			continue
		}
		n := &count[c.attribute]
		plain, begins, ends := 0, 0, 0
		for _, v := range c.spec.Plain {
			plain = max(plain, n.values[v])
		}
		for _, net := range c.spec.Nets {
			plain = max(plain, n.nets[net])
		}
		for _, g := range c.spec.Globs {
			begins = max(begins, cost(g.Prefix, n.begins, n.there))
			ends = max(ends, cost(g.Suffix, n.ends, n.there))
		}
		try(finder{c.attribute, c.spec, false, max(plain, begins)})
		if len(c.spec.Globs) > 0 {
			try(finder{c.attribute, c.spec, true, max(plain, ends)})
		}
	}
	for _, a := range e.attributes() {
		try(finder{a, nil, false, count[a].there})
	}
	return best
}

// cost is how many globs share a literal; without one all that name the attribute do.
func cost(literal string, shared map[string]int, there int) int {
	if literal == "" {
		return there
	}
	return shared[literal]
}

// fileBy puts an entry where its condition finds it.
func (x *index) fileBy(f finder, entry int32, to *filing) {
	by := &x.by[f.attribute]
	for _, v := range f.spec.Plain {
		if by.values == nil {
			by.values = map[string][]int32{}
		}
		by.values[v] = append(by.values[v], entry)
	}
	for _, g := range f.spec.Globs {
		if f.ends {
			to.ends = to.ends.file(reversed(g.Suffix), entry)
			continue
		}
		begin := g.Prefix
		if g.Bare != "" {
			// The bare parent alone, and what begins with it and a slash.
			to.begins = to.begins.fileWhole(g.Bare, entry)
			begin = g.Bare + "/"
		}
		to.begins = to.begins.file(begin, entry)
	}
	for _, net := range f.spec.Nets {
		if to.nets == nil {
			to.nets = map[netip.Prefix][]int32{}
		}
		to.nets[net] = append(to.nets[net], entry)
	}
}
