package strictyaml

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/agnivade/levenshtein"

	"github.com/weir-io/weir/internal/base/bounds"
)

// A Reader reads the values of one document and collects what is wrong with them. The zero Reader
// is ready to use.
type Reader struct {
	File     string   // for messages
	Problems Problems // in the order in which they were found

	Legacy bool // see Loader.Legacy

	loader  Loader
	piece   *Piece // whose nodes are being read
	size    int    // see Size
	refused bool   // an earlier piece could not be parsed
}

// Ambiguous returns [Loader.Ambiguous] for the pieces so far.
func (r *Reader) Ambiguous() *Problem {
	p := r.loader.Ambiguous
	if p != nil {
		p.File = r.File
	}
	return p
}

// A Field is one name and value of a mapping.
type Field struct {
	Name  string
	Path  string // from the document's root
	Key   *Node
	Value *Node
}

// Report adds a problem at a node.
func (r *Reader) Report(at *Node, path, format string, args ...any) {
	r.Problems = append(r.Problems, r.Problem(at, path, format, args...))
}

// ReportAt adds a problem at a line and column of the file; 0 stands for the whole document.
func (r *Reader) ReportAt(line, column int, message string) {
	r.Problems = append(r.Problems, Problem{File: r.File, Line: line, Column: column, Message: message})
}

// Problem returns a problem at a node, or at the beginning of the piece for nil, without adding it.
func (r *Reader) Problem(at *Node, path, format string, args ...any) Problem {
	p := Problem{File: r.File, Line: r.piece.line(1), Column: 1, Path: path, Message: fmt.Sprintf(format, args...)}
	if at != nil {
		p.Line, p.Column = at.Line, at.Column
		if at.From > 0 {
			p.Message += fmt.Sprintf(" (the alias repeats this from line %d)", at.From)
		}
	}
	return p
}

// Fields reads a mapping whose names are free, as match's are. Repeated names and blank
// values are reported and left out.
func (r *Reader) Fields(n *Node, path, what string) []Field {
	if !n.Is(Mapping) {
		r.Report(n, path, "%s, not %s", what, KindOf(n))
		return nil
	}
	fields := make([]Field, 0, len(n.Entries))
	seen := make(map[string]*Node, len(n.Entries))
	for _, v := range n.Entries {
		key := v.Key
		if !key.Is(String) {
			r.Report(key, path, "the name %s is not a string: quote it: %q", key.Text, key.Text)
			continue
		}
		f := Field{key.Text, Join(path, key.Text), key, v.Value}
		if first, ok := seen[f.Name]; ok {
			r.Report(key, f.Path, "repeated: it is on line %d already; keep one", first.Line)
			continue
		}
		seen[f.Name] = key
		fields = append(fields, f)
	}
	return fields
}

// Known reads a mapping whose fields are these. Fields of a later version are refused by
// name.
func (r *Reader) Known(n *Node, path, what string, names []string, later map[string]string) map[string]*Field {
	all := r.Fields(n, path, what)
	fields := make(map[string]*Field, len(all))
	for i := range all {
		f := &all[i]
		if remedy, ok := later[f.Name]; ok {
			r.Report(f.Key, f.Path, "`%s` is not supported by this version of weir: %s", f.Name, remedy)
			continue
		}
		if !slices.Contains(names, f.Name) {
			r.unknown(f, names)
			continue
		}
		fields[f.Name] = f // blank ones too: they are not missing
		if Blank(f.Value) {
			r.Report(f.Key, f.Path, "blank: give it a value or remove it")
		}
	}
	return fields
}

func (r *Reader) unknown(f *Field, names []string) {
	if near := nearest(f.Name, names); near != "" {
		r.Report(f.Key, f.Path, "unknown field %q: did you mean %q?", f.Name, near)
		return
	}
	r.Report(f.Key, f.Path, "unknown field %q: the fields here are %s", f.Name, strings.Join(names, ", "))
}

// Blank reports whether a value is missing.
func Blank(n *Node) bool { return n.Is(Null) }

// Text reads a value that must be a text. Blank ones were reported before.
func (r *Reader) Text(n *Node, path string) (string, bool) {
	switch {
	case n.Is(String) && n.Text == "":
		r.Report(n, path, "blank: give it a value or remove it")
	case n.Is(String):
		return n.Text, true
	case n.IsScalar():
		r.Report(n, path, "%s is %s, not a string: quote it: %q", n.Text, KindOf(n), n.Text)
	default:
		r.Report(n, path, "want a string, not %s", KindOf(n))
	}
	return "", false
}

// TextOf reads a field that may be absent, of which nothing is said then.
func (r *Reader) TextOf(f *Field) (string, bool) {
	if f == nil || Blank(f.Value) {
		return "", false
	}
	return r.Text(f.Value, f.Path)
}

// NameOf reads a name; def if the field is absent.
func (r *Reader) NameOf(f *Field, def string) string {
	s, ok := r.TextOf(f)
	if !ok {
		return def
	}
	if !bounds.IsName(s) {
		r.Report(f.Value, f.Path, "%s is not a name: names are %s", Clip(s), bounds.NameRule)
		return def
	}
	return s
}

// OneOf reads a word of a list of words, with its place there; def if it is absent.
func (r *Reader) OneOf(f *Field, words []string, def int) int {
	s, ok := r.TextOf(f)
	if !ok {
		return def
	}
	if i := slices.Index(words, s); i >= 0 && s != "" {
		return i
	}
	remedy := "take one of " + strings.TrimPrefix(strings.Join(words, ", "), ", ")
	if near := nearest(s, words); near != "" {
		remedy = fmt.Sprintf("did you mean %q?", near)
	}
	r.Report(f.Value, f.Path, "unknown %s %s: %s", f.Name, Clip(s), remedy)
	return def
}

// Integer reads a whole number; def if the field is absent.
func (r *Reader) Integer(f *Field, low, high, def int64) int64 {
	if f == nil || Blank(f.Value) {
		return def
	}
	text := f.Value.Text
	if !f.Value.Is(Integer) {
		remedy := fmt.Sprintf("write one in %d to %d", low, high)
		if _, err := strconv.ParseInt(text, 10, 64); err == nil {
			remedy = "write it without quotes: " + text
		}
		r.Report(f.Value, f.Path, "not a whole number: %s", remedy)
		return def
	}
	n, err := strconv.ParseInt(strings.ReplaceAll(text, "_", ""), 10, 64)
	if err != nil || n < low || n > high {
		r.Report(f.Value, f.Path, "%s is not in %d to %d", Clip(text), low, high)
		return def
	}
	return n
}

// KindOf names a node's kind to a person.
func KindOf(n *Node) string {
	if n == nil {
		return kindNames[Null]
	}
	return kindNames[n.Kind]
}

var kindNames = [...]string{
	Null: "a blank", String: "a string", Integer: "a number", Float: "a number", Bool: "a truth value", List: "a list", Mapping: "a mapping",
}

// Join appends a name to a path; one that would be misread is quoted.
func Join(path, name string) string {
	if !bounds.IsName(name) || strings.Contains(name, ".") {
		name = Clip(name)
	}
	if path == "" {
		return name
	}
	return path + "." + name
}

// Clip quotes a text for a message, and no more of it than a person reads.
func Clip(s string) string {
	if len(s) > 64 {
		return strconv.Quote(s[:61] + "...")
	}
	return strconv.Quote(s)
}

// nearest returns the word that s is most likely a slip of, "" for none.
func nearest(s string, words []string) string {
	best, least := "", min(2, (len(s)+1)/2)+1
	for _, w := range words {
		if w == "" || len(s) > 64 {
			continue
		}
		if d := levenshtein.ComputeDistance(strings.ToLower(s), w); d < least {
			best, least = w, d
		}
	}
	return best
}
