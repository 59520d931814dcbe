package strictyaml

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/yamlforms"
)

// A Reader reads the values of one document and collects what is wrong with them. The zero Reader
// is ready to use.
type Reader struct {
	File     string   // for messages
	Problems Problems // in the order in which they were found

	// CutAtColons has the first colon end a name in braces even if no blank follows, as in {method:GET}.
	// That is not YAML, but such documents are in force.
	CutAtColons bool
	// Joined is the warning for the first text that CutAtColons would cut; nil if there is none.
	Joined *Problem

	piece   *Piece // whose nodes are being read
	anchors *yamlforms.Anchors
	size    int  // see Size
	refused bool // an earlier piece could not be parsed
}

// A Field is one name and value of a mapping.
type Field struct {
	Name  string
	Path  string // from the document's root
	Key   *token.Token
	Value ast.Node
}

// Report adds a problem at a token.
func (r *Reader) Report(at *token.Token, path, format string, args ...any) {
	r.Problems = append(r.Problems, r.Problem(at, path, format, args...))
}

// ReportAt adds a problem at a line and column of the file; 0 stands for the whole document.
func (r *Reader) ReportAt(line, column int, message string) {
	r.Problems = append(r.Problems, Problem{File: r.File, Line: line, Column: column, Message: message})
}

// Line returns the line in the file of a token of the piece that was parsed last.
func (r *Reader) Line(at *token.Token) int { return r.piece.line(at.Position.Line) }

// Problem returns a problem at a token, or at the beginning of the piece for nil, without adding it.
func (r *Reader) Problem(at *token.Token, path, format string, args ...any) Problem {
	p := Problem{File: r.File, Line: r.piece.line(1), Column: 1, Path: path, Message: fmt.Sprintf(format, args...)}
	if at != nil && at.Position != nil {
		p.Line, p.Column = r.piece.line(at.Position.Line), at.Position.Column
		if from := r.piece.repeated(at.Position.Line); from != nil {
			p.Column = from.alias.Position.Column
			p.Message += fmt.Sprintf(" (the alias repeats this from line %d)", from.line)
		}
	}
	return p
}

// TokenOf returns where a value is: a block mapping's or list's first key or dash.
func TokenOf(n ast.Node) *token.Token {
	switch n := n.(type) {
	case nil:
		return nil
	case *ast.MappingNode:
		if !n.IsFlowStyle && len(n.Values) > 0 {
			return n.Values[0].Key.GetToken()
		}
	case *ast.MappingValueNode:
		return n.Key.GetToken()
	}
	return n.GetToken()
}

// EntriesOf returns the entries of a mapping; ok is false for anything else.
func EntriesOf(n ast.Node) (values []*ast.MappingValueNode, ok bool) {
	switch n := n.(type) {
	case *ast.MappingNode:
		return n.Values, true
	case *ast.MappingValueNode:
		return []*ast.MappingValueNode{n}, true
	}
	return nil, false
}

// Fields reads a mapping whose names are free, as match's are. Repeated names and blank
// values are reported and left out.
func (r *Reader) Fields(n ast.Node, path, what string) []Field {
	values, ok := EntriesOf(n)
	if !ok {
		r.Report(TokenOf(n), path, "%s, not %s", what, KindOf(n))
		return nil
	}
	fields := make([]Field, 0, len(values))
	seen := make(map[string]*token.Token, len(values))
	for _, v := range values {
		key := v.Key.GetToken()
		name, ok := v.Key.(*ast.StringNode)
		if !ok {
			r.Report(key, path, "the name %s is not a string: quote it: %q", key.Value, key.Value)
			continue
		}
		f := Field{name.Value, Join(path, name.Value), key, v.Value}
		if first, ok := seen[f.Name]; ok {
			r.Report(key, f.Path, "repeated: it is on line %d already; keep one", r.piece.line(first.Position.Line))
			continue
		}
		seen[f.Name] = key
		fields = append(fields, f)
	}
	return fields
}

// Known reads a mapping whose fields are these. Fields of a later version are refused by
// name.
func (r *Reader) Known(n ast.Node, path, what string, names []string, later map[string]string) map[string]*Field {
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
func Blank(n ast.Node) bool {
	if n == nil {
		return true
	}
	_, null := n.(*ast.NullNode)
	return null
}

// Text reads a value that must be a text. Blank ones were reported before.
func (r *Reader) Text(n ast.Node, path string) (string, bool) {
	switch v := n.(type) {
	case *ast.StringNode:
		if v.Value == "" {
			r.Report(v.Token, path, "blank: give it a value or remove it")
			return "", false
		}
		return v.Value, true
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		word := v.GetToken().Value
		r.Report(v.GetToken(), path, "%s is %s, not a string: quote it: %q", word, KindOf(n), word)
	default:
		r.Report(TokenOf(n), path, "want a string, not %s", KindOf(n))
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
		r.Report(f.Value.GetToken(), f.Path, "%s is not a name: names are %s", Clip(s), bounds.NameRule)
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
	r.Report(f.Value.GetToken(), f.Path, "unknown %s %s: %s", f.Name, Clip(s), remedy)
	return def
}

// Integer reads a whole number; def if the field is absent.
func (r *Reader) Integer(f *Field, low, high, def int64) int64 {
	if f == nil || Blank(f.Value) {
		return def
	}
	tk := TokenOf(f.Value)
	if _, ok := f.Value.(*ast.IntegerNode); !ok {
		remedy := fmt.Sprintf("write one in %d to %d", low, high)
		if s, ok := f.Value.(*ast.StringNode); ok {
			if _, err := strconv.ParseInt(s.Value, 10, 64); err == nil {
				remedy = "write it without quotes: " + s.Value
			}
		}
		r.Report(tk, f.Path, "not a whole number: %s", remedy)
		return def
	}
	n, err := strconv.ParseInt(strings.ReplaceAll(tk.Value, "_", ""), 10, 64)
	if err != nil || n < low || n > high {
		r.Report(tk, f.Path, "%s is not in %d to %d", Clip(tk.Value), low, high)
		return def
	}
	return n
}

// KindOf names a node's kind to a person.
func KindOf(n ast.Node) string {
	switch n.(type) {
	case nil, *ast.NullNode:
		return "a blank"
	case *ast.StringNode:
		return "a string"
	case *ast.IntegerNode, *ast.FloatNode, *ast.InfinityNode, *ast.NanNode:
		return "a number"
	case *ast.BoolNode:
		return "a truth value"
	case *ast.SequenceNode:
		return "a list"
	case *ast.MappingNode, *ast.MappingValueNode:
		return "a mapping"
	}
	return "something else"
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
		if d := distance(strings.ToLower(s), w); d < least {
			best, least = w, d
		}
	}
	return best
}

// distance counts the insertions, deletions and replacements between two words
// (Levenshtein).
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := corner
			if a[i] != b[j] {
				cost++
			}
			corner = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
