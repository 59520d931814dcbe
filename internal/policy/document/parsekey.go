package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/canon"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A KeyPart is an attribute of a policy's key, and how its values are spelled.
type KeyPart struct {
	Attribute string
	Canon     canon.Canon
	// Folded is set for the path of a policy with routes, and for its segments. Letter case and a final slash then do not count.
	Folded bool
	// Segment is the position of the path's segment that an attribute such as route.owner names. It is 0 for any other.
	Segment int
}

// Source returns the attribute of a request that has the part's value.
func (k *KeyPart) Source() string {
	if k.Segment > 0 {
		return httpattr.NamePath
	}
	return k.Attribute
}

// SpellSource is [KeyPart.Spell] for a value of [KeyPart.Source].
func (k *KeyPart) SpellSource(value string) string {
	if k.Segment > 0 {
		value = urlpath.Segment(urlpath.WithoutParameters(value), k.Segment)
	}
	return k.Spell(value)
}

// String returns the part as documents write it.
func (k *KeyPart) String() string {
	if k.Canon.Written() == "" {
		return k.Attribute
	}
	return fmt.Sprintf("{%s: [%s]}", k.Attribute, k.Canon.Written())
}

// Spell returns the spelling of a value that has a bucket. It allocates: Choose
// spells values by itself.
func (k *KeyPart) Spell(value string) string {
	if k.Attribute == httpattr.NamePath {
		value = urlpath.WithoutParameters(value)
		if k.Canon.Templates() == nil {
			value = urlpath.WithSlashes(value)
		}
	}
	if k.Folded {
		value = urlpath.Fold(value)
	}
	if k.Canon.None() {
		return value
	}
	var ip pattern.Address
	var buf canon.Buffer
	return string(k.Canon.Apply(value, &ip, &buf))
}

// key reads the attributes of a key, sorted by name. routes are those of its policy.
func (r *reader) key(f *strictyaml.Field, routes []route.Route) []KeyPart {
	list, routed := f.Value, routes != nil
	if !list.Is(strictyaml.List) {
		r.Report(f.Value, f.Path, "want a list of attribute names, not %s: write [client]", strictyaml.KindOf(f.Value))
		return nil
	}
	var parts []KeyPart
	for i, v := range list.Items {
		path := fmt.Sprintf("%s[%d]", f.Path, i)
		if strictyaml.Blank(v) {
			r.Report(v, path, "blank: name an attribute or remove it")
			continue
		}
		part, ok := r.keyPart(v, path, routed)
		if !ok {
			continue
		}
		part.Segment = r.segmentOf(v, path, part.Attribute, routes)
		part.Folded = routed && part.Source() == httpattr.NamePath
		if slices.ContainsFunc(parts, func(o KeyPart) bool { return o.Attribute == part.Attribute }) {
			r.Report(v, path, "repeated: %q is in the key already; keep one", part.Attribute)
			continue
		}
		parts = append(parts, part)
	}
	slices.SortFunc(parts, func(a, b KeyPart) int { return cmp.Compare(a.Attribute, b.Attribute) })
	return parts
}

// keyPart reads one attribute of a key: a name, or {NAME: STEPS}.
func (r *reader) keyPart(n *strictyaml.Node, path string, routed bool) (part KeyPart, ok bool) {
	at := n
	if n.Is(strictyaml.Mapping) {
		fields := r.Fields(n, path, "want an attribute")
		if len(fields) != 1 {
			if len(fields) > 1 {
				r.Report(n, path, "%d attributes: write each by itself, as [{user: lower}, {path: template}]", len(fields))
			}
			return part, false
		}
		f := &fields[0]
		part.Attribute = f.Name
		if strictyaml.Blank(f.Value) {
			r.Report(f.Key, f.Path, "blank: say how values are normalised (%s), or write the name alone", canon.Words)
			return part, false
		}
		steps := []*strictyaml.Node{f.Value}
		if list := f.Value; list.Is(strictyaml.List) {
			steps = list.Items
		}
		for _, step := range steps {
			r.respell(step, f.Path, strings.ToLower)
		}
		var words []string
		before := len(r.Problems)
		each(r, f, func(s string) (string, error) { return s, nil }, func(s string) { words = append(words, s) })
		if len(r.Problems) > before {
			return part, false
		}
		var err error
		if part.Canon, err = canon.Parse(words, f.Name == ClientIP, r.templatesOf(f.Name, routed)); err != nil {
			r.Report(f.Value, f.Path, "%v", err)
			return part, false
		}
	} else if part.Attribute, ok = r.Text(n, path); !ok {
		return part, false
	}
	switch {
	case !bounds.IsName(part.Attribute):
		r.Report(at, path, "%s is not the name of an attribute: %s", strictyaml.Clip(part.Attribute), bounds.NameRule)
	case r.Ambiguous() != nil && r.endsInStep(at):
		r.Report(at, path,
			"%s may be a name, or a name and a step: quote it, or put a space after the colon",
			strictyaml.Clip(part.Attribute))
	case strings.HasPrefix(part.Attribute, reserved.RoutePrefix):
		return part, true
	default:
		r.adviseName(at, path, part.Attribute)
		return part, true
	}
	return part, false
}

// implyNetworks lets keys with client_ip count each IPv6 network as one caller, who could otherwise change its address for
// each request. Bills, balances and records stay those of one address.
func implyNetworks(d *Document) {
	if d.ClientAttribute == ClientIP {
		return
	}
	billed := map[string]bool{} // by id, which policies may share
	for i := range d.Policies {
		p := &d.Policies[i]
		if p.Meter != nil || slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Numbers.IsBalance() }) {
			billed[p.ID] = true
		}
	}
	for i := range d.Policies {
		p := &d.Policies[i]
		if at := slices.IndexFunc(p.Key, func(k KeyPart) bool { return k.Attribute == ClientIP }); at >= 0 && !billed[p.ID] {
			p.Key[at].Canon.ImplyNetwork()
		}
	}
}

// templatesOf returns the templates of an attribute for a policy, or nil if there are none.
func (r *reader) templatesOf(attribute string, routed bool) *canon.Templates {
	t := r.templates[attribute]
	if t == nil || !routed || attribute != httpattr.NamePath {
		return t
	}
	if r.foldedTemplates == nil {
		r.foldedTemplates = t.Folded()
	}
	return r.foldedTemplates
}

// endsInStep reports whether a text without quotes also reads as an attribute and a step, as user:lower.
func (r *reader) endsInStep(n *strictyaml.Node) bool {
	name, step, _ := strings.Cut(n.Text, ":")
	_, err := canon.Parse([]string{step}, name == ClientIP, r.templates[name])
	return err == nil && !n.Quoted
}

// clients reads the attribute whose value names a client's record.
func (r *reader) clients(f *strictyaml.Field) string {
	if f == nil || strictyaml.Blank(f.Value) {
		return ""
	}
	fields := r.Known(f.Value, f.Path, "want an attribute, as {attribute: api_key}", []string{"attribute"}, nil)
	if fields["attribute"] == nil {
		r.Report(f.Value, f.Path+".attribute", "missing: name the attribute whose value is a client's id")
		return ""
	}
	name := r.NameOf(fields["attribute"], "")
	r.refuseSegment(fields["attribute"].Value, f.Path+".attribute", name)
	if reserved.OfClient(name) {
		r.refuseChange(fields["attribute"].Value, f.Path+".attribute",
			"%s comes from a client's record, so no record is found by it: name an attribute that requests send",
			strictyaml.Clip(name))
	}
	return name
}

// readTemplates reads the templates of a document, by attribute.
func (r *reader) readTemplates(f *strictyaml.Field) {
	if f == nil || strictyaml.Blank(f.Value) {
		return
	}
	r.templates = map[string]*canon.Templates{}
	for _, a := range r.Fields(f.Value, f.Path, "want attributes and templates, as {path: [\"/v1/orders/{id}\"]}") {
		switch {
		case !bounds.IsName(a.Name):
			r.Report(a.Key, a.Path, "%s is not the name of an attribute: %s", strictyaml.Clip(a.Name), bounds.NameRule)
			continue
		case a.Name == ClientIP:
			r.Report(a.Key, a.Path, "addresses have no templates: write {client_ip: [ipv4/24, ipv6/64]} in key")
			continue
		case strictyaml.Blank(a.Value):
			r.Report(a.Key, a.Path, "blank: give it templates or remove it")
			continue
		}
		list := a.Value
		if !list.Is(strictyaml.List) || len(list.Items) == 0 {
			r.Report(a.Value, a.Path, "want a list of templates, as [\"/v1/orders/{id}\", \"/v1/search/**\"]")
			continue
		}
		t := &canon.Templates{}
		for i, n := range list.Items {
			path := fmt.Sprintf("%s[%d]", a.Path, i)
			if strictyaml.Blank(n) {
				r.Report(n, path, "blank: write a template or remove it")
				continue
			}
			s, ok := r.Text(n, path)
			if !ok {
				continue
			}
			if len(s) > bounds.MaxValue {
				r.Report(n, path, "%d bytes: a template has at most %d", len(s), bounds.MaxValue)
				continue
			}
			if err := t.Add(s); err != nil {
				r.Report(n, path, "%v", err)
				continue
			}
			if a.Name != httpattr.NamePath {
				continue
			}
			if why := route.AdviseTemplate(s); why != "" {
				r.refuseChange(n, path, "%s", why)
			}
		}
		r.templates[a.Name] = t
	}
}
