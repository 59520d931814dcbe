package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/strictyaml"
	"github.com/weir-io/weir/internal/policy/when"
)

// match reads the conditions of a policy, sorted by attribute.
func (r *reader) match(f *strictyaml.Field) []Condition {
	var conditions []Condition
	for _, c := range r.Fields(f.Value, f.Path, "want attributes and values, as {method: GET}") {
		if !bounds.IsName(c.Name) {
			r.Report(c.Key, c.Path, "%s is not the name of an attribute: %s", strictyaml.Clip(c.Name), bounds.NameRule)
			continue
		}
		r.adviseName(c.Key, c.Path, c.Name)
		if strictyaml.Blank(c.Value) {
			r.Report(c.Key, c.Path, "blank: give it a value, \"*\" for any, or remove it")
			continue
		}
		if list := c.Value; list.Is(strictyaml.List) {
			conditions = append(conditions, r.list(c, list))
			continue
		}
		if c.Value.Is(strictyaml.Mapping) {
			if name, ok := r.namedList(&c); ok {
				conditions = append(conditions, Condition{c.Name, pattern.InList(name)})
			}
			continue
		}
		if s, ok := r.Text(c.Value, c.Path); ok {
			conditions = append(conditions, r.condition(c, s))
		}
	}
	slices.SortFunc(conditions, func(a, b Condition) int { return cmp.Compare(a.Attribute, b.Attribute) })
	return conditions
}

// namedList reads {list: NAME}.
func (r *reader) namedList(c *strictyaml.Field) (name string, ok bool) {
	fields := r.Known(c.Value, c.Path, "want a list", []string{"list"}, nil)
	f := fields["list"]
	if f == nil || strictyaml.Blank(f.Value) {
		if len(fields) == 0 {
			r.Report(c.Value, c.Path, "want a value, a list of values, or {list: NAME}")
		}
		return "", false
	}
	name = r.NameOf(f, "")
	return name, name != ""
}

// condition reads a condition that is one text.
func (r *reader) condition(f strictyaml.Field, s string) Condition {
	if s == "*" {
		return Condition{f.Name, pattern.AnyValue()}
	}
	p := r.pattern(f, f.Value, f.Path, s)
	return Condition{f.Name, withUsualCase(f.Name, pattern.One(p), []pattern.Pattern{p})}
}

// list reads a condition that is a list.
func (r *reader) list(f strictyaml.Field, list *strictyaml.Node) Condition {
	patterns := make([]pattern.Pattern, 0, len(list.Items))
	seen := make(map[string]bool, len(list.Items))
	for i, v := range list.Items {
		path := fmt.Sprintf("%s[%d]", f.Path, i)
		if strictyaml.Blank(v) {
			r.Report(v, path, "blank: give it a value or remove it")
			continue
		}
		s, ok := r.Text(v, path)
		if !ok {
			continue
		}
		if s == "*" {
			r.Report(v, path, "a star in a list matches any value: write %s: \"*\" alone", f.Name)
			continue
		}
		p := r.pattern(f, v, path, s)
		text := p.Text
		if f.Name == httpattr.NamePath { // "/u/{id}" does not repeat "/u/*"
			text = s
		}
		if seen[text] {
			r.Report(v, path, "repeated: %s is in the list already; keep one", strictyaml.Clip(text))
			continue
		}
		seen[text] = true
		patterns = append(patterns, p)
	}
	if len(list.Items) == 0 {
		r.Report(f.Key, f.Path, "an empty list matches nothing: give it a value or remove it")
	}
	return Condition{f.Name, withUsualCase(f.Name, pattern.AnyOf(patterns), patterns)}
}

// pattern reads one text that a value may fit.
func (r *reader) pattern(f strictyaml.Field, n *strictyaml.Node, path, s string) pattern.Pattern {
	p, err := pattern.Parse(s, f.Name == ClientIP)
	if err != nil {
		r.Report(n, path, "%v", err)
		return p
	}
	r.refuseStray(n, path, s)
	if strings.HasSuffix(s, "\n") {
		r.refuseChange(n, path, "the value ends with a line break, so it matches no request: write >- or |- for block text")
	}
	switch f.Name {
	case httpattr.NameUserAgent: // a slash separates nothing: "*bot*" means that it contains bot
		return p.CrossSlashes()
	case httpattr.NameReferer:
		return p.CrossSlashesBehindHost()
	}
	if usual := usualCase(f.Name, s); usual != s {
		r.widenings++
		r.adviseSpelling(n, path, f.Name, usual, strings.Contains(s, "*"))
		return p
	}
	r.adviseGlob(f.Name, n, path, p)
	if f.Name == httpattr.NamePath {
		return r.withParameters(n, path, p)
	}
	return p
}

// refuseStray refuses an unquoted value of match or routes that has a character which its author has probably not meant.
func (r *reader) refuseStray(n *strictyaml.Node, path, s string) {
	if why := filetext.StrayInValue(s); why != "" && !n.Quoted {
		r.refuseChange(n, path, "%s %s, which a request would need too: remove that, or put the value in straight quotes if it is meant",
			strictyaml.Clip(s), why)
	}
}

// Bounds of the different conditions of a document: compiling one takes up to milliseconds.
const (
	maxWhens      = 1000
	maxWhenBytes  = 256 << 10
	maxWhenMemory = 64 << 20 // bytes, compiled
)

// when reads a condition beside match. Equal texts are compiled once.
func (r *reader) when(f *strictyaml.Field) *when.Condition {
	s, ok := r.TextOf(f)
	if !ok {
		return nil
	}
	if c := r.whens[s]; c != nil {
		return c
	}
	if r.whenMemory > maxWhenMemory { // reported below
		return nil
	}
	r.whenBytes += len(s)
	if len(r.whens) >= maxWhens || r.whenBytes > maxWhenBytes {
		if !r.manyWhens {
			r.manyWhens = true
			r.Report(f.Value, f.Path, "too many different conditions: a document has at most %d, of %d KiB together; put into match what it can say", maxWhens, maxWhenBytes>>10)
		}
		return nil
	}
	c, err := when.CompileShallow(s)
	if errors.Is(err, when.ErrNested) {
		if r.refuseChange(f.Value, f.Path, "%v", err); r.change {
			return nil
		}
		c, err = when.Compile(s)
	}
	if err != nil {
		at := *f.Value
		if problem, ok := errors.AsType[*when.Error](err); ok && problem.Line == 1 && at.From == 0 {
			at.Column += problem.Column - 1
			if at.Quoted {
				at.Column++
			}
		}
		r.Report(&at, f.Path, "%v", err)
		return nil
	}
	if r.whenMemory += c.Size(); r.whenMemory > maxWhenMemory {
		r.Report(f.Value, f.Path, "the conditions up to here need more than %d MiB of memory: use smaller counts of repetition in patterns", maxWhenMemory>>20)
	}
	for _, name := range c.Names() {
		r.adviseName(f.Value, f.Path, name)
	}
	r.adviseWhen(f, c)
	r.whens[s] = c
	return c
}
